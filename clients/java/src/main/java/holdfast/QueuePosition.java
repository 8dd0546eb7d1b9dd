package holdfast;

/**
 * Describes a request that waits for a lock.
 *
 * @param sequence the request's sequence number, which its grant has as {@link Grant#sequence}
 * @param position 1 for the next request to be served, or 0 for a multi-lock, which is in no queue
 */
public record QueuePosition(long sequence, int position) {}
