"""Calls to the cluster: which node gets each attempt, and when it is retried or hedged."""
