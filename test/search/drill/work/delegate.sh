#!/usr/bin/env sh
# Executes the work that stalls before its transaction, on behalf of report.sh. The CLI kills a command that outlives its
# lease, so a stale token reaches the guard only through another service, such as a container runtime.
. ./ledger.sh
export HOLDFAST_LOCK HOLDFAST_TOKEN

bill_after_stall() {
  record stalled
  while [ -e "stall-$REPLICA" ]; do sleep 0.3; done
  if output=$(sh billing.sh "$invoice" 2>&1); then
    record finished
  else
    case $output in *' is stale for '*) record rejected ;; esac
    record failed
  fi
}

mkfifo "delegated-$REPLICA"
# A pipe that is also open for writing does not end when a writer closes it.
while read -r invoice HOLDFAST_LOCK HOLDFAST_TOKEN; do
  bill_after_stall &
done <>"delegated-$REPLICA"
