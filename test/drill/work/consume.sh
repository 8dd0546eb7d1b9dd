#!/usr/bin/env sh
# The command of `holdfast work`. ../ledger.ts describes what it records.
record() { echo "$REPLICA $1 $HOLDFAST_PARTITION" >>ledger; }

trap 'trap "" TERM; sleep 0.2; record left; exit 0' TERM
sleep 3600 &
record took
wait
