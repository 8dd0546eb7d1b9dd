package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Waiters that share few connections take shorter turns, so that none loses its queue position. */
class PollShareTest extends VirtualTimeFixture {
  @BeforeEach
  void start() throws IOException {
    startClient();
    called.intercept("/a");
  }

  /** The pool begins with at most four handshakes, and the first attempt leaves the queue. */
  @ParameterizedTest
  @CsvSource({"1, 1", "37, 0.1"})
  void longPollShrinksWithTheQueueForConnections(int attemptCount, double share) throws Exception {
    BlockingQueue<Double> shares = new LinkedBlockingQueue<>();
    Request request =
        Request.post(
                "/a",
                pollShare -> {
                  shares.add(pollShare);
                  return new Json();
                })
            .priority(Priority.LONG_POLL);
    var history = new Attempt.History(true, false, false, false);
    onLoop(() -> {
      Pool pool = engine.transport.router.preferred();
      for (int count = 0; count < attemptCount; count++) {
        new Attempt(engine.transport, request, pool, 2000, history, (_, _) -> {}).start();
      }
      return true;
    });
    assertEquals(share, shares.take());
  }
}
