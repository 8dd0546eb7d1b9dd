# The records of the shell scripts, which ../ledger.ts describes. The caller sets `invoice`.
record() {
  # A signal to the process group can end `date`.
  until now=$(date +%s%3N); do :; done
  echo "${REPLICA:-unnamed} $1 $invoice $HOLDFAST_LOCK $HOLDFAST_TOKEN $now" >>ledger
}
