"""Runs the example on its standard input, in which a slow machine must not cause a warning."""

import sys

import holdfast

holdfast._calls.reachability._OUTAGE_AFTER = 600
exec(sys.stdin.read(), {})
