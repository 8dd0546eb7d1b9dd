package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.HoldfastSession;
import holdfast.LeaseLostException;
import holdfast.LockLostException;
import holdfast.LockSummary;
import holdfast.SessionLostException;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Sessions. Their TTL is long, and a test sends a renewal itself when it needs one. */
class SessionTest extends NodeFixture {
  private static final Options HOUR = Options.DEFAULTS.with(Option.TTL, Duration.ofHours(1));

  /** Work that notes its interrupt, and returns only when the test finishes it. */
  private static final class Batch implements Work<Grant, RuntimeException> {
    final BlockingQueue<Grant> started = new LinkedBlockingQueue<>();
    final CompletableFuture<Void> interrupted = new CompletableFuture<>();
    final CompletableFuture<Void> finished = new CompletableFuture<>();

    @Override
    public void run(Grant grant) {
      started.add(grant);
      awaitInterrupt();
      interrupted.complete(null);
      finished.join();
    }
  }

  private SessionKeeper keeper;
  private HoldfastSession session;

  @BeforeEach
  void openSession() throws InterruptedException {
    keeper = SessionKeeper.open(((DefaultClient) client).engine(), HOUR);
    session = new DefaultSession(keeper);
  }

  private Response renew() throws InterruptedException {
    Response renewal = keeper.engine.call(keeper.renewal(), keeper.engine.closing);
    var noted = CompletableFuture.runAsync(() -> keeper.noteRenewal(renewal), keeper.engine.loop);
    noted.join();
    return renewal;
  }

  private boolean isOpenInCluster() throws Exception {
    return node.read(keeper.path()).has("holds");
  }

  private Future<Boolean> start(Batch batch, String lock) {
    return inThread(() -> session.mutex(lock).withMaxWait(Duration.ofHours(1)).tryRunLocked(batch));
  }

  private static <T extends Throwable> T failureOf(Class<T> type, Future<?> future) {
    return assertInstanceOf(type, assertThrows(ExecutionException.class, future::get).getCause());
  }

  @Test
  void sessionHoldsEveryKindOfLockUntilItIsClosed() throws Exception {
    HeldLock reader = session.readLock(name + "/a").acquire();
    var permits = session.semaphore(name + "/b", 3).withPermits(2).acquire();
    var both = session.multiLock(name + "/c", name + "/d").acquire();
    assertEquals(Optional.empty(), session.mutex(name + "/c").tryAcquire());
    session.mutex(name + "/e").withMaxHold(Duration.ofHours(1)).runLocked(Grant::ensureActive);
    assertEquals(0, renew().body().number("lost"));
    List<LockSummary> locks = client.list(name);
    assertEquals(4, locks.size());
    locks.forEach(
        lock -> assertEquals(Optional.of(session.id()), lock.holders().getFirst().sessionId()));
    assertThrows(
        IllegalStateException.class, () -> session.mutex(name).withTtl(Duration.ofHours(1)));

    session.close();
    assertEquals(List.of(), client.list(name));
    assertFalse(reader.isActive() || permits.isActive() || both.isActive() || session.isActive());
    reader.close();
    session.close();
    assertEquals(
        "closed", assertThrows(HoldfastException.class, session.mutex(name)::acquire).code());
  }

  @Test
  void renewalsOfTheSessionReportALostLock() throws Exception {
    try (var renewed = client.openSession(Duration.ofSeconds(15), Map.of("zone", "a"))) {
      HeldLock lock = renewed.mutex(name).acquire();
      node.breakLock(lock);
      lock.awaitStop();
      assertEquals(
          Optional.of("broken"), assertThrows(LockLostException.class, lock::close).endedBy());
      assertEquals("a", node.read("/v1/sessions/" + renewed.id()).object("metadata").text("zone"));
    }
  }

  @ParameterizedTest
  @CsvSource({"revoke,revoked", "break,broken", "release,released"})
  void takenLockDoesNotEndTheOthers(String action, String endedBy) throws Exception {
    HeldLock other = session.mutex(name + "/other").acquire();
    var batch = new Batch();
    Future<?> work = start(batch, name);
    node.post(batch.started.take(), action, new Json());
    renew();
    batch.interrupted.get();
    assertEquals(action.equals("revoke") ? 1 : 0, node.holders(name).size());
    batch.finished.complete(null);
    assertEquals(Optional.of(endedBy), failureOf(LockLostException.class, work).endedBy());
    TestNode.until(() -> node.holders(name).isEmpty());
    assertTrue(other.isActive() && session.isActive());
    other.close();
  }

  @Test
  void reasonForARevocationAddsNoLineToTheLog() throws Exception {
    String reason = "für\nSEVERE \u001b[2J\u202e\u2028";
    String escaped = "für\\u000aSEVERE \\u001b[2J\\u202e\\u2028";
    HeldLock lock = session.mutex(name).acquire();
    try (var log = new LogCapture()) {
      node.post(lock, "revoke", new Json().put("reason", reason));
      renew();
      var lost = assertThrows(LockLostException.class, lock::close);
      assertEquals("it was revoked (" + reason + ")", lost.detail());
      assertTrue(lost.getMessage().endsWith("(" + escaped + ")"), lost.getMessage());
      keeper.engine.log.warn("a node's warning: " + reason);
      TestNode.until(() -> log.count(escaped) == 2);
    }
  }

  @Test
  void sessionFindsLostLocksThatNoRenewalLists() throws Exception {
    HeldLock kept = session.mutex(name).acquire();
    List<HeldLock> locks = new ArrayList<>();
    for (int i = 0; i < 66; i++) {
      locks.add(session.mutex(name + i).acquire());
    }
    for (HeldLock lock : locks.subList(0, 65)) {
      node.breakLock(lock);
    }
    renew();
    locks.getFirst().awaitStop();
    node.post(locks.get(65), "release", new Json().put("session", session.id()));
    renew();
    locks.get(65).awaitStop();
    locks.forEach(lock -> assertThrows(LockLostException.class, lock::ensureActive));
    assertTrue(kept.isActive());
    session.close();
  }

  @Test
  void grantThatArrivesAfterTheNoticeOfItsLossIsLost() throws Exception {
    TakenLocks.LossReport before = keeper.taken.latest();
    Options options = Options.in(keeper);
    Holding holding =
        new Acquisition(
                keeper.engine, List.of(name), options, options.toAcquireBody(), keeper.signal.stop)
            .acquire(keeper.signal.stop);
    holding.first().leaveSession(); // The session does not know a grant that is in flight.
    node.post(new Handles.OfGrant(holding), "revoke", new Json());
    renew();
    assertTrue(holding.signal.isActive());
    keeper.taken.catchUp(holding.first(), before);
    assertThrows(LockLostException.class, holding.signal::ensureActive);
  }

  @Test
  void abandonedLockIsReleased() throws Exception {
    Options options = Options.in(keeper);
    new Acquisition(
            keeper.engine, List.of(name), options, options.toAcquireBody(), keeper.signal.stop)
        .acquire(keeper.signal.stop)
        .abandon();
    keeper.beforeRenewal();
    TestNode.until(() -> node.holders(name).isEmpty());
    assertTrue(session.isActive());
  }

  @Test
  void maximumHoldTimeEndsOnlyItsOwnLock() throws Exception {
    HeldLock limited = session.mutex(name).withMaxHold(Duration.ofSeconds(1)).acquire();
    limited.awaitStop();
    assertEquals(
        Optional.of("max_hold"), assertThrows(LockLostException.class, limited::close).endedBy());
    assertTrue(session.isActive());
  }

  @Test
  void lostSessionStopsEverythingAndIsClosedAfterItsLastHolder() throws Exception {
    HeldLock byHand = session.mutex(name + "/by hand").acquire();
    var reason = new CompletableFuture<HoldfastException>();
    byHand.onStop(reason::complete);
    var batch = new Batch();
    Future<?> work = start(batch, name);
    batch.started.take();
    Future<?> waiter = start(new Batch(), name);
    Worker candidate = session.election(name).start(Grant::awaitStop);
    node.awaitQueue(name, 2);

    keeper.lease.lose("", "the test has ended it");
    batch.interrupted.get();
    assertInstanceOf(LockLostException.class, reason.get());
    failureOf(SessionLostException.class, waiter);
    assertThrows(SessionLostException.class, candidate::await);
    assertThrows(SessionLostException.class, session::ensureActive);
    assertThrows(SessionLostException.class, session.mutex(name)::acquire);
    batch.finished.complete(null);
    failureOf(LockLostException.class, work);
    assertFalse(keeper.hasEnded());

    assertThrows(LockLostException.class, byHand::close);
    TestNode.until(() -> !isOpenInCluster());
    assertThrows(SessionLostException.class, session::close);
    session.close();
  }

  @Test
  void holdersAndWaitersLearnWhichSessionIsLost() throws Exception {
    HeldLock broken = session.mutex(name + "/broken").acquire();
    node.breakLock(broken);
    renew();
    assertEquals(
        Optional.empty(), assertThrows(LeaseLostException.class, broken::close).lostSessionId());

    Future<?> holder = inThread(() -> session.mutex(name).tryRunLocked(Grant::awaitStop));
    TestNode.until(() -> !keeper.engine.work.leasesIn(keeper.signal.stop).isEmpty());
    Future<?> waiter = start(new Batch(), name);
    node.awaitQueue(name, 1);
    keeper.lease.lose("revoked", "the test has ended it");
    for (Future<?> call : List.of(holder, waiter)) {
      LeaseLostException lost = failureOf(LeaseLostException.class, call);
      assertEquals(Optional.of(session.id()), lost.lostSessionId());
      assertEquals(Optional.of("revoked"), lost.endedBy());
    }
  }

  @Test
  void candidateThatEndsWithItsSessionLogsNoError() throws Exception {
    try (var log = new LogCapture()) {
      Worker candidate = session.election(name).start(Grant::awaitStop);
      keeper.lease.lose("", "the test has ended it");
      assertThrows(SessionLostException.class, candidate::await);
      TestNode.until(() -> log.count("has ended with") > 0);
      assertEquals(0, log.count("with an error"));
    }
  }

  @Test
  void revokedSessionTellsItsHolders() throws Exception {
    HeldLock lock = session.mutex(name).acquire();
    node.revokeSession(session.id());
    assertThrows(SessionLostException.class, session.mutex(name + "/other")::acquire);
    assertEquals(
        Optional.of("revoked"),
        assertThrows(LockLostException.class, lock::ensureActive).endedBy());
    assertEquals(1, node.holders(name).size());
    assertThrows(SessionLostException.class, session::close);
    TestNode.until(() -> node.holders(name).isEmpty());
  }

  @Test
  void candidateCampaignsAgainUntilItsSessionIsClosed() throws Exception {
    BlockingQueue<Grant> terms = new LinkedBlockingQueue<>();
    Worker candidate =
        session
            .election(name)
            .withValue("a")
            .start(term -> {
              terms.add(term);
              term.awaitStop();
            });
    node.post(terms.take(), "revoke", new Json());
    renew();
    assertEquals(List.of(terms.take().token()), node.holders(name));
    session.close();
    candidate.await();
    assertEquals(List.of(), node.holders(name));
  }

  @Test
  void closingWaitsForTheWorkOfTheSession() throws Exception {
    var _ = session.mutex(name + "/by hand").acquire();
    var batch = new Batch();
    Future<Boolean> work = start(batch, name);
    batch.started.take();
    Future<?> waiter = start(new Batch(), name);
    node.awaitQueue(name, 1);
    Future<?> closed = inThread(Executors.callable(session::close));
    batch.interrupted.get();
    assertEquals("closed", failureOf(HoldfastException.class, waiter).code());
    assertEquals(2, renew().body().number("requests"));
    assertFalse(closed.isDone());
    batch.finished.complete(null);
    assertTrue(work.get());
    closed.get();
    assertFalse(isOpenInCluster());
  }

  @Test
  void closingGivesUpOnWorkThatHasLostItsLock() throws Exception {
    try (var impatient = settings().timeout(Duration.ofSeconds(5)).build()) {
      keeper = SessionKeeper.open(((DefaultClient) impatient).engine(), HOUR);
      session = new DefaultSession(keeper);
      var batch = new Batch();
      Future<?> work = start(batch, name);
      node.post(batch.started.take(), "revoke", new Json());
      renew();
      batch.interrupted.get();
      assertThrows(SessionLostException.class, session::close);
      assertEquals(1, node.holders(name).size());
      batch.finished.complete(null);
      failureOf(LockLostException.class, work);
    }
  }

  @Test
  void limitLeavesASessionWithRunningWorkToExpire() throws Exception {
    var batch = new Batch();
    Future<?> work = start(batch, name);
    batch.started.take();
    assertFalse(session.closeWithin(Duration.ofMillis(1)));
    assertEquals(1, node.holders(name).size());
    batch.finished.complete(null);
    failureOf(LockLostException.class, work);
  }

  @Test
  void closingFromTheWorkDoesNotWaitForIt() throws Exception {
    session
        .mutex(name)
        .runLocked(grant -> {
          session.close();
          assertTrue(Thread.interrupted());
          assertEquals(List.of(grant.token()), node.holders(name));
        });
    TestNode.until(() -> !isOpenInCluster());
  }

  @Test
  void closingFromAQueueListenerDoesNotWaitForIt() throws Exception {
    var _ = session.mutex(name).acquire();
    var waiter = session.mutex(name).withQueueListener(position -> session.close());
    assertEquals("closed", assertThrows(HoldfastException.class, waiter::acquire).code());
    TestNode.until(() -> !isOpenInCluster());
  }

  @Test
  void closingTheClientClosesASessionAfterItsLastHolder() throws Exception {
    HeldLock lock = session.mutex(name).acquire();
    Future<Boolean> closed = inThread(() -> client.closeWithin(Duration.ofHours(1)));
    session.awaitStop();
    assertEquals(1, node.holders(name).size());
    lock.close();
    assertTrue(closed.get());
    assertFalse(isOpenInCluster());
  }

  @Test
  void closingTheClientLeavesASessionWithAForgottenLockToExpire() throws Exception {
    HeldLock lock = session.mutex(name).acquire();
    try (var log = new LogCapture()) {
      assertFalse(client.closeWithin(Duration.ofMillis(1)));
      assertEquals(1, log.count("leaves session " + session.id() + " to expire"));
    }
    assertThrows(LockLostException.class, lock::close);
    assertEquals(1, node.holders(name).size());
  }
}
