# Runs recipe.sh for each line of input.
while read -r HOLDFAST_LOCK HOLDFAST_TOKEN amount; do
  export HOLDFAST_LOCK HOLDFAST_TOKEN
  if errors=$(sh recipe.sh "$HOLDFAST_LOCK $amount" 2>&1 >/dev/null); then
    echo acknowledged
  else
    case $errors in
      *'is stale for'*) echo stale ;;
      *) echo "$errors" | head -n 1 ;;
    esac
  fi
done
