#!/usr/bin/env bash
# Increments the number in a file non-atomically, so concurrent runs lose updates. Argument: the file.
set -euo pipefail
balance=$(cat "$1")
sleep 0.05
echo $((balance + 1)) >"$1"
