#!/usr/bin/env bash
# Manages a local development cluster: see docs/reference/local-cluster.md. This script only builds the checkout, and
# leaves the rest to src/local/script. It must work with Bash 3.2, which macOS ships.
set -eo pipefail
# With this variable, `cd` can choose another directory, and prints its path.
unset CDPATH

fail() { printf 'cluster.sh: %s\n' "$*" >&2; exit 1; }

# Older releases of macOS lack `readlink -f`.
script=${BASH_SOURCE[0]}
while [[ -L $script ]]; do
  target=$(readlink "$script")
  [[ $target == /* ]] || target=$(dirname "$script")/$target
  script=$target
done
root=$(cd -P "$(dirname "$script")" && pwd)
export HOLDFAST_FOLDER=${HOLDFAST_FOLDER:-$root/.holdfast}

# A failed build leaves this bundle alone, so `down` works while the source does not compile.
program=$root/build/bundled/local/main.js

setup() { node "$root/scripts/setup.mjs" "$@"; }

require_node() {
  local version
  version=$(node --version 2>/dev/null) || fail 'Node.js 26 or later is required'
  [[ $version =~ ^v([0-9]+) ]] && ((BASH_REMATCH[1] >= 26)) || fail "Node.js 26 or later is required, but found $version"
}

verb=
for word; do
  [[ -n $verb || $word == --secure || $word == --redis || $word == --faults ]] || verb=$word
done

case $verb in
  help | --help | -h) exec cat "$root/src/local/script/usage.txt" ;;
  '')
    cat "$root/src/local/script/usage.txt" >&2
    exit 2
    ;;
esac

require_node
case $verb in
  up | restore | start | add | replace)
    # A node that joins running nodes uses their build.
    [[ -d $HOLDFAST_FOLDER && -f $program && -f $root/build/bundled/node/start.js ]] &&
      node "$program" is-running || setup --for-cluster
    ;;
  restart) setup --for-cluster || fail 'the build failed, so no node was restarted' ;;
  *) [[ -f $program ]] || setup --local-cluster-only ;;
esac
exec node "$program" "$@"
