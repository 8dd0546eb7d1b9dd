#!/usr/bin/env sh
# The command of `holdfast schedule`. ../ledger.ts describes what it records.
record() { echo "${REPLICA:-unnamed} $1 $HOLDFAST_ONCE" >>ledger; }

cd "$(dirname "$0")" || exit
trap 'record interrupted; exit 0' TERM
record started
while [ -e hold ]; do
  sleep 0.3 &
  wait
done
record finished
