package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.internal.FakeNode.Exchange;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MonitorTest extends VirtualTimeFixture {
  private static final String NOTICES = "/v1/notices";
  private static final long HOUR_MS = 3_600_000;

  private BlockingQueue<Exchange> streams;

  @BeforeEach
  void start() throws IOException {
    startClient();
    streams = other.intercept(NOTICES);
  }

  @Test
  void connectsToAnotherNodeAfterASecondAndDisconnectsWhenIdle() throws Exception {
    Registration brief = engine.transport.monitor.addUser(nowMs.get());
    advance(999);
    brief.close();
    advance(5000);
    assertFalse(isConnected());

    Registration lasting = engine.transport.monitor.addUser(nowMs.get());
    advance(1000);
    streams.take();
    lasting.close();
    advance(29_000);
    assertTrue(isConnected());
    advance(1500);
    assertFalse(isConnected());
    assertFalse(called.hasReceived(NOTICES));
  }

  @Test
  void queuedRequestCountsButASlowCallDoesNot() throws Exception {
    BlockingQueue<Exchange> acquires = called.intercept("/v1/locks/a/acquire");
    var _ = NodeFixture.inThread(client.mutex("a")::acquire);
    Exchange slow = acquires.take();
    advance(1500);
    assertFalse(isConnected());
    slow.respond(202, slow.body().toString());
    acquires.take();
    advance(500);
    assertTrue(isConnected());
  }

  @ParameterizedTest
  @CsvSource({
    "404, not_found, 60000, 240000",
    "401, unauthenticated, 60000, 240000",
    "503, overloaded, 60000, 240000",
    "503, no_leader, 1000, 4000"
  })
  void failedStreamIsRetriedSilentlyAfterAPause(int status, String code, long minMs, long maxMs)
      throws Exception {
    try (var log = new LogCapture()) {
      requestStream().reject(status, code);
      TestNode.until(() -> !isConnected());
      advance(minMs - 1);
      assertFalse(isConnected());
      advance(maxMs - minMs + 501);
      assertTrue(isConnected());
      assertEquals(called.url(), calledUrl());
      engine.log.flush();
      assertEquals(0, log.count(""));
    }
  }

  @Test
  void shedStreamIsNotReopenedSoon() throws Exception {
    requestStream().beginStream().send("", "{type: dropped, reason: overloaded}");
    TestNode.until(() -> !isConnected());
    advance(59_000);
    assertFalse(isConnected());
  }

  @Test
  void newLeaderMakesCallsAtTheFormerOneHedge() throws Exception {
    onLoop(() -> learnLeader(called.url()));
    BlockingQueue<Exchange> polls = called.intercept("/a");
    other.respond("/a", "{}");
    Exchange stream = requestStream().beginStream();
    Request poll = Request.post("/a", new Json().put("pollMs", HOUR_MS)).expecting(_ -> true);
    Call call = engine.transport.send(poll.priority(Priority.LONG_POLL), HOUR_MS);
    polls.take();

    notice(stream, "{type: leader, leader: null}");
    notice(stream, leaderNotice(called.url()));
    assertEquals(0, other.count("/a"));
    stream.send("", leaderNotice(other.url()));
    assertEquals(other.url(), call.await(new Cancellation()).pool().endpoint.toString());

    BlockingQueue<Exchange> moved = called.intercept(NOTICES);
    advance(31_000);
    moved.take();
  }

  @Test
  void leaderThatFailsBeforeTheStreamOpensIsLeftToo() throws Exception {
    onLoop(() -> learnLeader(called.url()));
    BlockingQueue<Exchange> polls = called.intercept("/a");
    other.respond("/a", "{}");
    Request poll = Request.post("/a", new Json().put("pollMs", HOUR_MS)).expecting(_ -> true);
    Call call = engine.transport.send(poll, HOUR_MS);
    polls.take();
    engine.transport.monitor.addUser(nowMs.get());
    onLoop(() -> learnLeader(other.url()));
    advance(1000);
    streams.take().beginStream().send("", leaderNotice(other.url()));
    call.await(new Cancellation());
  }

  @Test
  void lateNoticeBehindGatewaysMovesNoCallThatKnowsTheNewLeader() throws Exception {
    BlockingQueue<Exchange> polls = called.intercept("/a");
    other.respond("/a", "{}");
    Exchange stream = requestStream().beginStream();
    notice(stream, leaderNotice("http://former:1"));
    Request poll = Request.post("/a", new Json().put("pollMs", HOUR_MS)).expecting(_ -> true);
    Call call = engine.transport.send(poll.priority(Priority.LONG_POLL), HOUR_MS);
    polls.take();

    onLoop(() -> learnLeader("http://successor:1"));
    onLoop(() -> engine.transport.lastFailure = "none");
    notice(stream, leaderNotice("http://successor:1"));
    settle();
    assertEquals("none", onLoop(() -> engine.transport.lastFailure));
    stream.send("", leaderNotice("http://third:1"));
    assertEquals(other.url(), call.await(new Cancellation()).pool().endpoint.toString());
  }

  @Test
  void nodeWithoutALeaderIsLeftOnceCallsSucceedElsewhere() throws Exception {
    called.respond("/v1/locks/a", "{holders: []}");
    notice(requestStream().beginStream(), "{type: leader, leader: null}");
    advance(2999);
    client.inspect("a");
    assertTrue(isConnected());
    advance(1);
    client.inspect("a");
    assertFalse(isConnected());
  }

  @Test
  void nodeOfTheCallsIsAvoidedAfterAllOthersHaveFailed() throws Exception {
    requestStream().reject(503, "no_leader");
    TestNode.until(() -> !isConnected());
    advance(4500);
    streams.take();
    assertFalse(called.hasReceived(NOTICES));
  }

  @ParameterizedTest
  @CsvSource({"3600000, 3000, true", "3600000, 3000, false", "4000, 1000, true"})
  void streamGivesItsSlotAtAFullGatewayToARenewal(long timeoutMs, long afterMs, boolean rejects)
      throws Exception {
    Exchange stream = requestStream().beginStream();
    BlockingQueue<Exchange> renewals = other.intercept("/renew");
    BlockingQueue<Exchange> atCalled = called.intercept("/renew");
    notice(stream, leaderNotice(called.url()));
    Call call = engine.transport.send(new Subject().renewal(), timeoutMs);
    Exchange late = atCalled.take();
    advance(afterMs);
    Exchange blocked = renewals.take();
    notice(stream, "{type: heartbeat}");
    if (rejects) {
      blocked.respond(503, "busy");
      TestNode.until(() -> !isConnected());
    } else {
      advance(2000); // The attempt's patience began when its connection opened.
      assertFalse(isConnected());
    }

    // The full gateway may have looked like an outage, whose end must not bring the stream back.
    late.respond(200, "{}");
    call.await(new Cancellation());
    advance(58_000);
    assertFalse(isConnected());
    advance(183_000);
    assertTrue(isConnected());
  }

  @ParameterizedTest
  @CsvSource({
    "an ordinary election, RENEWAL, 2950, '{type: heartbeat}'",
    "a long election, RENEWAL, 3500, '{type: leader, leader: null}'",
    "a silent node, RENEWAL, 3500, ''",
    "another kind of call, RELEASE, 3500, '{type: heartbeat}'"
  })
  void streamStaysIfItCannotBeWhyACallFails(
      String cause, Priority priority, long afterMs, String lastNotice) throws Exception {
    Exchange stream = requestStream().beginStream();
    BlockingQueue<Exchange> atOther = other.intercept("/renew");
    BlockingQueue<Exchange> atCalled = called.intercept("/renew");
    notice(stream, leaderNotice(called.url()));
    advance(1000);
    Call call = engine.transport.send(new Subject().renewal().priority(priority), HOUR_MS);
    atCalled.take();
    advance(afterMs);
    if (!lastNotice.isEmpty()) {
      notice(stream, lastNotice);
    }
    atOther.take().reject(503, "no_leader");
    awaitFailure("no_leader");
    assertFalse(call.done().isDone());
    assertTrue(isConnected(), cause);
  }

  @Test
  void streamStaysWhileARenewalLeavesAFrozenLeader() throws Exception {
    Exchange stream = requestStream().beginStream();
    BlockingQueue<Exchange> atOther = other.intercept("/renew");
    BlockingQueue<Exchange> atCalled = called.intercept("/renew");
    notice(stream, leaderNotice(called.url()));
    Call call = engine.transport.send(new Subject().renewal(), HOUR_MS);
    atCalled.take();
    advance(2000);
    atOther.take().reject(503, "no_leader");
    awaitFailure("no_leader");
    advance(400);
    atCalled.take();
    notice(stream, "{type: heartbeat}");
    advance(2000);
    atOther.take().respond(200, "{}");
    call.await(new Cancellation());
    assertTrue(isConnected());
  }

  @Test
  void hintsRenewOnlyTheNamedLeasesAndAtMostFourTimesASecond() {
    var ofGrant = new AtomicInteger();
    var ofSession = new AtomicInteger();
    engine.hints.addGrant(7, newLease(HOUR_MS), ofGrant::incrementAndGet);
    engine.hints.addSession("s-1", newLease(HOUR_MS), ofSession::incrementAndGet);
    for (int count = 0; count < 90; count++) {
      engine.loop.execute(() -> engine.hints.renew(List.of(7L, 8L), List.of("s-2")));
      settle();
      advance(10);
    }
    assertEquals(4, ofGrant.get());
    assertEquals(0, ofSession.get());
  }

  @Test
  void openingRenewsManyLeasesOnceAndSlowly() throws Exception {
    List<Long> renewedAt = new ArrayList<>();
    for (int token = 0; token < 1000; token++) {
      engine.hints.addGrant(token, newLease(HOUR_MS), () -> renewedAt.add(nowMs.get()));
    }
    Exchange stream = requestStream().beginStream();
    notice(stream, leaderNotice(called.url()));
    advance(2000);
    assertTrue(onLoop(renewedAt::size) < 200);
    notice(stream, leaderNotice(other.url()));
    advance(19_000);
    assertEquals(1000, onLoop(renewedAt::size));
  }

  @Test
  void hintDuringARenewalCausesAnotherWhoseResponseEndsTheLease() throws Exception {
    BlockingQueue<Exchange> renewals = called.intercept("/renew");
    Lease lease = newLease(HOUR_MS);
    Renewer renewer = Renewer.start(engine, lease, new Subject());
    engine.loop.execute(renewer::renewEarly);
    Exchange first = renewals.take();
    engine.loop.execute(renewer::renewEarly);
    settle();
    first.respond(200, "{validForMs: 9000000, renewInMs: 3000000}");
    Exchange second = renewals.take();
    assertTrue(lease.isHeld());
    second.reject(412, "token_stale");
    TestNode.until(() -> !lease.isHeld());
  }

  private boolean isConnected() {
    return onLoop(engine.transport.monitor::hasStream);
  }

  private void awaitFailure(String code) throws Exception {
    TestNode.until(() -> onLoop(() -> engine.transport.lastFailure.contains(code)));
  }

  private Exchange requestStream() throws InterruptedException {
    engine.transport.monitor.addUser(nowMs.get());
    advance(1000);
    return streams.take();
  }

  /** Sends a notice, and waits until the monitor has handled it and a hint that follows it. */
  private void notice(Exchange stream, String data) throws Exception {
    Lease marker = newLease(HOUR_MS);
    stream.send("", data);
    engine.hints.addSession("marker", marker, marker::finish);
    stream.send("", "{type: renew, tokens: [], sessions: [marker]}");
    TestNode.until(() -> !marker.isHeld());
  }

  private boolean learnLeader(String address) {
    engine.transport.router.learnLeader(address);
    return true;
  }

  private static String leaderNotice(String address) {
    return new Json().put("type", "leader").put("leader", address).toString();
  }

  private Lease newLease(long renewAt) {
    var validity = new Validity(HOUR_MS, renewAt, 2 * HOUR_MS, Validity.UNLIMITED);
    return new Lease(engine, "a", "", validity, engine.closing);
  }

  private static final class Subject implements Renewer.Subject {
    @Override
    public String description() {
      return "a";
    }

    @Override
    public Request renewal() {
      return Request.post("/renew", new Json()).priority(Priority.RENEWAL).expecting(_ -> true);
    }

    @Override
    public void beforeRenewal() {}
  }
}
