#!/usr/bin/env bash
# Partitions and a scheduled job from Go. It needs Go 1.27 or later.
cd "$(dirname "$0")" && exec go run .
