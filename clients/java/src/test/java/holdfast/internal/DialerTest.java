package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The handshakes hang because no thread runs them, and the event loop's timers never fire. */
class DialerTest {
  private final AtomicLong nowMs = new AtomicLong();
  private final Clock clock = new Clock(nowMs::get, nowMs::get, OptionalLong::empty);
  private final Threads threads = new Threads(clock);
  private final List<Runnable> handshakes = new ArrayList<>();

  @AfterEach
  void closeThreads() {
    threads.close();
  }

  @Test
  void hungHandshakesOfPatientCallsLeaveOneForAShortCall() {
    Endpoint endpoint =
        Endpoint.parseAll("http://a", /* hasCa= */ false, /* secret= */ "").getFirst();
    var pool = new Pool(endpoint, Tls.of(null, null), clock, threads, () -> false);
    var dialer = new Dialer(pool, clock, threads.loop(), handshakes::add);
    for (int count = 0; count < 10; count++) {
      dialer.join(waiter(2000));
    }
    dialer.join(waiter(250));
    assertEquals(4, handshakes.size());

    nowMs.set(250);
    dialer.join(waiter(2000));
    assertEquals(4, handshakes.size());
    dialer.join(waiter(250));
    dialer.join(waiter(250));
    assertEquals(5, handshakes.size());
  }

  private static Dialer.Waiter waiter(long patienceMs) {
    return new Dialer.Waiter() {
      @Override
      public long patienceMs() {
        return patienceMs;
      }

      @Override
      public boolean acceptsSuspect() {
        return false;
      }

      @Override
      public void use(Connection connection, boolean isNew) {
        throw new AssertionError("no handshake ends");
      }

      @Override
      public void failToConnect(Throwable cause) {
        throw new AssertionError("no handshake ends", cause);
      }
    };
  }
}
