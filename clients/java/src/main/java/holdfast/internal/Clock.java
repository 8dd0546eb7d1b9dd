package holdfast.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * A monotonic clock that keeps counting while the machine is suspended, unlike {@link
 * System#nanoTime}.
 *
 * <p>A suspension looks like a forward jump of the wall clock. On Linux, the uptime tells the two
 * apart. Elsewhere, every such jump counts as a suspension, which can end a lease early but never
 * extend it.
 */
final class Clock {
  /** The uptime has steps of 10 ms, so smaller differences mean nothing. */
  private static final long RESOLUTION_MS = 20;

  /** How far the wall clock was ahead of the monotonic one, and the total of all suspensions. */
  private record Calibration(long wallOffsetMs, long suspendedMs) {}

  private final LongSupplier monotonic;
  private final LongSupplier wall;
  private final Supplier<OptionalLong> uptime;
  private final OptionalLong initialUptimeOffset;
  private final AtomicReference<Calibration> calibration;

  Clock(LongSupplier monotonic, LongSupplier wall, Supplier<OptionalLong> uptime) {
    this.monotonic = monotonic;
    this.wall = wall;
    this.uptime = uptime;
    initialUptimeOffset = uptimeOffset();
    calibration =
        new AtomicReference<>(new Calibration(wall.getAsLong() - monotonic.getAsLong(), 0));
  }

  static Clock system(LongSupplier wall) {
    long origin = System.nanoTime();
    return new Clock(
        () -> NANOSECONDS.toMillis(System.nanoTime() - origin), wall, Clock::readUptime);
  }

  /** Returns milliseconds, which can be compared only with other readings of this clock. */
  long now() {
    while (true) {
      Calibration last = requireNonNull(calibration.get());
      long before = monotonic.getAsLong();
      long wallOffset = wall.getAsLong() - before;
      long after = monotonic.getAsLong();
      long jump = wallOffset - last.wallOffsetMs();
      if (Math.abs(jump) <= RESOLUTION_MS) {
        return after + last.suspendedMs();
      }
      // A pause between the readings would pass for a jump.
      if (after - before <= 1) {
        calibration.compareAndSet(last, new Calibration(wallOffset, suspendedAfter(last, jump)));
      }
    }
  }

  long unixMillis() {
    return wall.getAsLong();
  }

  private long suspendedAfter(Calibration last, long jumpMs) {
    OptionalLong offset = uptimeOffset();
    long total =
        offset.isPresent() && initialUptimeOffset.isPresent()
            ? offset.getAsLong() - initialUptimeOffset.getAsLong()
            : last.suspendedMs() + jumpMs;
    return Math.max(total, last.suspendedMs());
  }

  private OptionalLong uptimeOffset() {
    OptionalLong reading = uptime.get();
    return reading.isPresent()
        ? OptionalLong.of(reading.getAsLong() - monotonic.getAsLong())
        : reading;
  }

  private static OptionalLong readUptime() {
    try {
      String seconds = Files.readString(Path.of("/proc/uptime")).split(" ", 2)[0];
      return OptionalLong.of(Math.round(Double.parseDouble(seconds) * 1000));
    } catch (IOException | NumberFormatException _) {
      return OptionalLong.empty();
    }
  }
}
