#!/usr/bin/env sh
# The price service of the psql transaction.
. ./ledger.sh
invoice=$1

trap '[ -e stuck ] || exit 1' TERM
while
  record waiting
  sleep 0.3
  [ -e slow ] || [ -e stuck ]
do :; done
[ -e failing ] || echo 10
