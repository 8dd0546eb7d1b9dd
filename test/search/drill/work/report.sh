#!/usr/bin/env sh
# One piece of work: the command of `holdfast schedule` and `holdfast run`.
cd "$(dirname "$0")" || exit
. ./ledger.sh
invoice=${HOLDFAST_ONCE:-$(cat /proc/sys/kernel/random/uuid)}

trap 'record interrupted; exit 0' TERM
record started
while [ -n "$HOLDFAST_ONCE" ] && [ -e hold ]; do
  sleep 0.3 &
  wait
done
if [ -e "stall-$REPLICA" ]; then
  echo "$invoice $HOLDFAST_LOCK $HOLDFAST_TOKEN" >"delegated-$REPLICA"
  # The CLI ends this command when it loses the lock.
  exec sleep 600
fi
# The tests of the installation methods have no database.
if [ -n "$DATABASE_URL" ] && ! sh billing.sh "$invoice"; then
  record failed
  exit 1
fi
record finished
