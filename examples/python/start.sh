#!/usr/bin/env bash
# A lock from Python, with the client in holdfast.py.
exec python3 -B "$(dirname "$0")/counter.py"
