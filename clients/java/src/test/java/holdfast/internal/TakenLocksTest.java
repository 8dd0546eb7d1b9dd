package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.HoldfastClient;
import holdfast.SessionLostException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A session with two locks, whose renewal counts a loss without listing it. */
class TakenLocksTest {
  private static final String SESSION = "/v1/sessions/s-1";
  private static final String TOO_LARGE = "{holds: [], padding: '" + "x".repeat(16 << 20) + "'}";

  private FakeNode node;
  private HoldfastClient client;
  private SessionKeeper session;
  private LeaseSignal kept;
  private LeaseSignal taken;

  @BeforeEach
  void holdLocks() throws Exception {
    node = new FakeNode();
    node.respond("/v1/sessions", "{session: 's-1', validForMs: 3600000, renewInMs: 1200000}");
    node.respond(SESSION + "/renew", "{session: 's-1', lost: 1, requests: 1}");
    client = node.settings().build();
    Options options = Options.DEFAULTS.with(Option.TTL, Duration.ofHours(1));
    session = SessionKeeper.open(((DefaultClient) client).engine(), options);
    kept = hold(1);
    taken = hold(2);
  }

  @AfterEach
  void close() {
    client.closeWithin(Duration.ZERO);
    node.close();
  }

  private LeaseSignal hold(long token) throws InterruptedException {
    var lock =
        new GrantedLock(
            "lock " + token, token, Mode.EXCLUSIVE, renewal(), session.lease.validity());
    return new Holding(session.engine, List.of(lock), Options.in(session), session.signal.stop, 0)
        .signal;
  }

  private Response renewal() throws InterruptedException {
    return session.engine.call(session.renewal(), session.engine.closing);
  }

  private void renew() throws InterruptedException {
    Response renewal = renewal();
    CompletableFuture.runAsync(() -> session.noteRenewal(renewal), session.engine.loop).join();
  }

  private void assertOnlyTheTakenLockEnds() throws InterruptedException {
    renew();
    taken.awaitStop();
    assertTrue(kept.isActive());
  }

  @Test
  void tokensTellTheHolderInASessionThatIsTooLargeToRead() throws Exception {
    node.respond(SESSION + "/tokens", "{session: 's-1', tokens: [1]}");
    node.respond(SESSION, TOO_LARGE);
    assertOnlyTheTakenLockEnds();
  }

  @Test
  void wholeSessionIsReadIfTheNodeCannotListTokens() throws Exception {
    node.respond(SESSION, "{holds: [{token: 1}]}");
    assertOnlyTheTakenLockEnds();
  }

  @Test
  void renewalStartsNoReadWhileTheWholeSessionIsBeingRead() throws Exception {
    node.reject(SESSION, 503, "no_leader");
    renew();
    TestNode.until(() -> node.hasReceived(SESSION));
    // A second read would end both locks.
    node.respond(SESSION + "/tokens", "{session: 's-1', tokens: []}");
    renew();
    node.respond(SESSION, "{holds: [{token: 1}]}");
    taken.awaitStop();
    assertTrue(kept.isActive());
  }

  @Test
  void failedReadIsRetriedAndCostsNoLock() throws Exception {
    node.reject(SESSION + "/tokens", 403, "forbidden");
    try (var log = new LogCapture()) {
      renew();
      TestNode.until(() -> log.count("cannot find out which locks session s-1 has lost") == 1);
    }
    assertTrue(kept.isActive() && taken.isActive());
    node.respond(SESSION + "/tokens", "{session: 's-1', tokens: [1]}");
    assertOnlyTheTakenLockEnds();
  }

  @Test
  void responseThatIsTooLargeLosesTheSession() throws Exception {
    node.respond(SESSION, TOO_LARGE);
    renew();
    taken.awaitStop();
    assertFalse(kept.isActive());
    String message = assertThrows(SessionLostException.class, session::ensureActive).getMessage();
    assertTrue(message.contains("the response is too large"), message);
  }
}
