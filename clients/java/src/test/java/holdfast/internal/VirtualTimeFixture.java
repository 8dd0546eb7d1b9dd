package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastClient;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterEach;

/** Gives a test a client of fake nodes, with real sockets and a clock that the test advances. */
@SuppressWarnings("NullAway.Init") // Each test begins with startClient.
abstract class VirtualTimeFixture {
  /** The node at which calls start. */
  FakeNode called;

  FakeNode other;
  Engine engine;
  HoldfastClient client;

  /** In the order in which the first call tries them. */
  final List<FakeNode> nodes = new ArrayList<>();

  final AtomicLong nowMs = new AtomicLong();

  void startClient() throws IOException {
    startClient(new Settings(Map.of()));
  }

  void startClient(Settings settings) throws IOException {
    startClient(settings, 2);
  }

  void startClient(Settings settings, int nodeCount) throws IOException {
    Map<String, FakeNode> byUrl = new HashMap<>();
    while (byUrl.size() < nodeCount) {
      var node = new FakeNode();
      byUrl.put(node.url(), node);
    }
    var clock = new Clock(nowMs::get, nowMs::get, OptionalLong::empty);
    engine = new Engine(settings.endpoints(byUrl.keySet()), clock);
    client = new DefaultClient(engine);
    Set<Pool> tried = new HashSet<>();
    while (tried.size() < nodeCount) {
      Pool pool = onLoop(() -> engine.transport.router.pick(tried));
      tried.add(pool);
      nodes.add(requireNonNull(byUrl.get(pool.endpoint.toString())));
    }
    called = nodes.get(0);
    other = nodes.get(1);
  }

  @AfterEach
  void stopClient() {
    client.closeWithin(Duration.ZERO);
    nodes.forEach(FakeNode::close);
  }

  String calledUrl() {
    return onLoop(() -> engine.transport.router.pick(Set.of()).endpoint.toString());
  }

  /** Advances the clock in small steps, and runs the timers of each. */
  void advance(long durationMs) {
    for (long leftMs = durationMs; leftMs > 0; leftMs -= 50) {
      nowMs.addAndGet(Math.min(leftMs, 50));
      settle();
    }
  }

  /** Lets time pass until a condition holds, slowly enough for responses to arrive meanwhile. */
  void advanceUntil(Callable<Boolean> condition) throws Exception {
    TestNode.until(() -> {
      advance(100);
      return condition.call();
    });
  }

  /** Waits for the tasks that are due, and for those that they add. */
  void settle() {
    for (int round = 0; round < 3; round++) {
      onLoop(() -> true);
    }
  }

  <T> T onLoop(Supplier<T> task) {
    return CompletableFuture.supplyAsync(task, engine.loop).join();
  }
}
