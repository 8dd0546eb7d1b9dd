package holdfast.internal;

import java.util.ArrayDeque;
import java.util.Queue;

/**
 * Pauses calls after a 429 or 503, which leaves the remaining capacity to renewals. Only the event
 * loop uses it.
 */
final class Throttle {
  /** Calls resume one by one, so that the next rejection stops those that were not sent yet. */
  private static final long SPACING_MS = 2;

  private final Clock clock;
  private final EventLoop loop;
  private final Queue<Runnable> paused = new ArrayDeque<>();
  private long pausedUntil;

  Throttle(Clock clock, EventLoop loop) {
    this.clock = clock;
    this.loop = loop;
    loop.afterFailure(paused::clear); // Their calls have given up.
  }

  void pause(long durationMs) {
    pausedUntil = Math.max(pausedUntil, clock.now() + durationMs);
  }

  void whenResumed(Runnable attempt) {
    if (clock.now() >= pausedUntil) {
      attempt.run();
      return;
    }
    paused.add(attempt);
    if (paused.size() == 1) {
      resumeNext();
    }
  }

  private void resumeNext() {
    long remainingMs = pausedUntil - clock.now();
    if (remainingMs <= 0 && !paused.isEmpty()) {
      loop.execute(paused.remove());
    }
    if (!paused.isEmpty()) {
      loop.schedule(Math.max(remainingMs, SPACING_MS), this::resumeNext);
    }
  }
}
