#!/usr/bin/env bash
# A session over plain HTTP, with Python's standard library.
exec python3 -B "$(dirname "$0")/session.py"
