"""What is built on leases and calls: elections, schedules, partitions, and reading the state of locks."""
