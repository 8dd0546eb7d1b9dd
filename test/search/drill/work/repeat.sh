#!/usr/bin/env bash
# Runs a command again five seconds after each exit, as cron or a supervisor would, and forwards SIGTERM to it.
trap 'trap "" TERM; kill $!; wait; trap - TERM; kill $$' TERM
while :; do
  setpriv --pdeathsig KILL "$@" &
  wait
  sleep 5 &
  wait
done
