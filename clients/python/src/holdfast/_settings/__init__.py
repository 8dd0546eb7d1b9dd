"""What the application configures: endpoints, credentials, and the options of calls."""
