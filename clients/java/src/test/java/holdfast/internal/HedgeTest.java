package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.internal.FakeNode.Exchange;
import java.io.IOException;
import java.util.concurrent.BlockingQueue;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HedgeTest extends VirtualTimeFixture {
  private BlockingQueue<Exchange> requests;

  @BeforeEach
  void start() throws IOException {
    startClient();
    requests = called.intercept("/a");
    other.respond("/a", "{}");
  }

  @ParameterizedTest
  @CsvSource({
    "ORDINARY, 10, 500",
    "RELEASE, 10, 500",
    "ORDINARY, 400, 1200",
    "ORDINARY, 1500, 2000",
    "RENEWAL, 10, 2000",
    "LONG_POLL, 10, 2000"
  })
  void firstHedgeFollowsTheLastResponse(Priority priority, long responseMs, long hedgeMs)
      throws Exception {
    completeCallAfter(responseMs);
    assertHedgesAfter(hedgeMs, startCall(priority));
  }

  @Test
  void clientWithoutAResponseDoesNotHedgeEarly() throws Exception {
    assertHedgesAfter(2000, startCall(Priority.ORDINARY));
  }

  @Test
  void nodeThatRespondsToOtherCallsIsNotSilent() throws Exception {
    completeCallAfter(10);
    Call slow = startCall(Priority.ORDINARY);
    advance(400);
    completeCallAfter(0);
    assertHedgesAfter(500, slow);
  }

  @Test
  void overtakenAttemptCountsAsASlowResponse() throws Exception {
    completeCallAfter(10);
    assertHedgesAfter(500, startCall(Priority.ORDINARY));
    assertEquals(1500, onLoop(engine.transport.responseTimes::firstHedgeMs));
  }

  @Test
  void slowResponseIsForgottenOnlyAfterFastOnes() throws Exception {
    completeCallAfter(600);
    advance(20_000);
    completeCallAfter(10);
    assertEquals(1800, onLoop(engine.transport.responseTimes::firstHedgeMs));
    advance(5000);
    completeCallAfter(10);
    assertEquals(500, onLoop(engine.transport.responseTimes::firstHedgeMs));
  }

  @Test
  void readinessProbesDoNotHideASlowCluster() throws Exception {
    called.respond("/readyz", "{ready: true}");
    completeCallAfter(600);
    for (int count = 0; count < 3; count++) {
      advance(5000);
      assertTrue(client.isReachable());
    }
    assertHedgesAfter(1800, startCall(Priority.ORDINARY));
  }

  private Call send(Priority priority) {
    return engine.transport.send(Request.get("/a").priority(priority).expecting(_ -> true), 15_000);
  }

  /** Returns a call that has reached the first node, which does not respond. */
  private Call startCall(Priority priority) throws InterruptedException {
    Call call = send(priority);
    requests.take();
    return call;
  }

  private void completeCallAfter(long responseMs) throws Exception {
    Call call = send(Priority.ORDINARY);
    Exchange request = requests.take();
    advance(responseMs);
    request.respond(200, "{}");
    call.done().get();
  }

  private void assertHedgesAfter(long delayMs, Call call) throws InterruptedException {
    onLoop(() -> engine.transport.lastFailure = "none");
    advance(delayMs - 1);
    assertEquals("none", onLoop(() -> engine.transport.lastFailure));
    advance(1);
    assertEquals("no response in time", onLoop(() -> engine.transport.lastFailure));
    assertEquals(other.url(), call.await(new Cancellation()).pool().endpoint.toString());
  }
}
