package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class ClockTest {
  private static final long HOUR_MS = 3_600_000;

  private final AtomicLong wall = new AtomicLong(1000 * HOUR_MS);
  private final AtomicLong uptime = new AtomicLong(HOUR_MS);
  private final Clock linux = new Clock(() -> 0, wall::get, () -> OptionalLong.of(uptime.get()));
  private final Clock other = new Clock(() -> 0, wall::get, OptionalLong::empty);

  @Test
  void suspensionCounts() {
    wall.addAndGet(HOUR_MS);
    uptime.addAndGet(HOUR_MS);
    assertEquals(HOUR_MS, linux.now());
    assertEquals(HOUR_MS, other.now());
  }

  @Test
  void settingTheWallClockNeverExtendsALease() {
    for (long shiftMs : List.of(HOUR_MS, -2 * HOUR_MS)) {
      wall.addAndGet(shiftMs);
      assertEquals(0, linux.now());
      assertEquals(HOUR_MS, other.now());
    }
  }

  @Test
  void timerFiresAfterASuspension() throws Exception {
    var loop = new EventLoop(other, Thread::new);
    var firedAt = new CompletableFuture<Long>();
    loop.start();
    loop.schedule(HOUR_MS, () -> firedAt.complete(other.now()));
    wall.addAndGet(HOUR_MS);
    assertEquals(HOUR_MS, firedAt.get());
    loop.stop();
  }
}
