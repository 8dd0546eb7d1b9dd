"""What every layer uses: the clock, cancellation, and threads. It knows nothing about a cluster."""
