"""The connections to one endpoint: how they are opened, pooled, and used for HTTP."""
