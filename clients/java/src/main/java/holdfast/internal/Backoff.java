package holdfast.internal;

import java.util.concurrent.ThreadLocalRandom;

/** An exponential delay with jitter, so that clients that failed together do not retry together. */
record Backoff(long firstMs, long longestMs) {
  /** After a renewal or a heartbeat was rejected. */
  static final Backoff RENEWAL = new Backoff(100, 1000);

  /** After a call of a worker has failed. */
  static final Backoff WORKER = new Backoff(1000, 4000);

  long delayMs(int retries) {
    long limit = Math.min(firstMs << Math.min(retries, 16), longestMs);
    return ThreadLocalRandom.current().nextLong(limit / 2, limit);
  }
}
