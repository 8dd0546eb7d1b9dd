"""The life of a lock or session: acquiring it, keeping its deadline, renewing it and releasing it."""
