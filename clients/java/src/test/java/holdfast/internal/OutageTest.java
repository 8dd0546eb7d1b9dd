package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.ClientEvent;
import holdfast.HeldLock;
import holdfast.LockLostException;
import holdfast.internal.FakeNode.Exchange;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;

class OutageTest extends VirtualTimeFixture {
  private final BlockingQueue<ClientEvent> events = new LinkedBlockingQueue<>();

  @Test
  void endOfAnOutageIsLoggedOnceWithoutAnotherCall() throws Exception {
    try (var log = new LogCapture()) {
      startClient();
      rejectEverywhere("/v1/locks/a");
      Future<?> read = NodeFixture.inThread(() -> client.inspect("a"));
      rejectEverywhere("/readyz");
      advanceUntil(read::isDone);
      TestNode.until(() -> log.count("the cluster is unavailable") == 1);
      assertEquals(0, log.count("available again"));
      assertFalse(client.isReachable());

      other.respond("/readyz", "{ready: true}");
      advanceUntil(() -> log.count("available again") > 0);
      assertTrue(client.isReachable());
      client.close();
      assertEquals(1, log.count("the cluster is available again"));
    }
  }

  @Test
  void idleListenerHearsOfAnOutageAndItsEnd() throws Exception {
    startListening();
    rejectEverywhere("/readyz");
    advanceUntil(() -> !events.isEmpty());
    assertInstanceOf(ClientEvent.Unreachable.class, events.take());
    other.respond("/readyz", "{ready: true}");
    advanceUntil(() -> !events.isEmpty());
    assertInstanceOf(ClientEvent.Recovered.class, events.take());
  }

  @Test
  void gatewayThatBlocksTheProbeCausesNeitherAnOutageNorRetries() throws Exception {
    startListening();
    BlockingQueue<Exchange> probes = called.intercept("/readyz");
    Future<Boolean> isReachable = NodeFixture.inThread(client::isReachable);
    probes.take().respond(403, "a gateway's page");
    assertFalse(isReachable.get());
    assertFalse(other.hasReceived("/readyz"));
    assertEquals(List.of(), List.copyOf(events));
  }

  @Test
  void probeIsAsPatientAsAnyCallButEndsAfterThreeSeconds() throws Exception {
    startClient();
    BlockingQueue<Exchange> probes = called.intercept("/readyz");
    other.intercept("/readyz");
    onLoop(() -> engine.transport.lastFailure = "none");
    Future<Boolean> isReachable = NodeFixture.inThread(client::isReachable);
    probes.take();
    advance(1999);
    assertEquals("none", onLoop(() -> engine.transport.lastFailure));
    advance(1001);
    assertFalse(isReachable.get());
  }

  @Test
  void failuresBesideSuccessfulCallsAreNoOutage() throws Exception {
    startListening();
    Reachability reachability = engine.transport.monitor.reachability;
    nowMs.set(2000);
    onLoop(reachability::noteSuccess);
    nowMs.set(4999);
    boolean hasEndedAnOutage =
        onLoop(() -> {
          reachability.noteFailure(0, () -> "a cause");
          return reachability.noteSuccess();
        });
    assertFalse(hasEndedAnOutage);
  }

  @Test
  void frozenMinorityIsNoOutage() throws Exception {
    try (var log = new LogCapture()) {
      startClient(new Settings(Map.of()), 5);
      BlockingQueue<Exchange> first = called.intercept("/v1/locks/a");
      BlockingQueue<Exchange> second = other.intercept("/v1/locks/a");
      nodes.get(2).respond("/v1/locks/a", "{holders: []}");
      Future<?> read = NodeFixture.inThread(() -> client.inspect("a"));
      first.take();
      advance(2000);
      second.take();
      advance(2000);
      read.get();
      engine.log.flush();
      assertEquals(0, log.count("the cluster is unavailable"));
    }
  }

  @Test
  void lateRenewalPrecedesTheLossAndBothHaveTheirTimes() throws Exception {
    startListening();
    BlockingQueue<Exchange> acquires = called.intercept("/v1/locks/a/acquire");
    Future<HeldLock> acquired =
        NodeFixture.inThread(client.mutex("a").withTtl(Duration.ofSeconds(3))::acquire);
    Exchange acquire = acquires.take();
    called.intercept("/v1/locks/a/renew");
    other.intercept("/v1/locks/a/renew");
    advance(200);
    Json grant = acquire.body().put("token", 7).put("validForMs", 3000).put("renewInMs", 1000);
    acquire.respond(200, grant.toString());
    HeldLock lock = acquired.get();
    assertEquals(new ClientEvent.Grant("a", 7, "exclusive", Duration.ofMillis(200)), events.take());

    advance(2650);
    var late = assertInstanceOf(ClientEvent.RenewalLate.class, events.take());
    assertEquals(Optional.of("a"), late.lockName());
    assertTrue(late.message().endsWith("ends in 1000 ms"), late.message());
    var loss = assertInstanceOf(ClientEvent.Loss.class, events.take());
    assertEquals("unknown", loss.endedBy());
    assertEquals(Duration.ofMillis(2650), loss.held());
    assertThrows(LockLostException.class, lock::close);
  }

  private void startListening() throws IOException {
    startClient(new Settings(Map.of()).listener(events::add));
  }

  private void rejectEverywhere(String path) {
    called.reject(path, 503, "no_leader");
    other.reject(path, 503, "no_leader");
  }
}
