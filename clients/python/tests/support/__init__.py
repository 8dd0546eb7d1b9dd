"""The servers, clocks and waits behind the fixtures of conftest.py."""
