package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.internal.FakeNode.Exchange;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The client calls the leader, and its only configured endpoint now belongs to another cluster. */
class ReplacedNodeTest {
  private static final String EVENTS = "/v1/events";

  private FakeNode configured;
  private FakeNode leader;
  private DefaultClient client;
  private Transport transport;

  @BeforeEach
  void start() throws IOException, InterruptedException {
    configured = new FakeNode();
    leader = new FakeNode();
    for (FakeNode node : List.of(configured, leader)) {
      node.setHeader("Holdfast-Cluster", "first");
      node.setHeader("Holdfast-Members", configured.url() + "," + leader.url());
      node.setHeader("Holdfast-Leader", leader.url());
      node.respond("/v1/locks/a", "{holders: []}");
    }
    client = (DefaultClient) configured.settings().build();
    transport = client.engine().transport;
    client.inspect("a");
    replace(configured);
  }

  @AfterEach
  void stop() {
    client.close();
    configured.close();
    leader.close();
  }

  @Test
  void noticesDoNotChangeTheCluster() throws Exception {
    transport.monitor.addUser(transport.clock.now());
    TestNode.until(() -> configured.hasReceived("/v1/notices"));
    TestNode.until(() -> !transport.threads.loop().call(transport.monitor::hasStream));
    assertEquals("first", transport.router.cluster());
  }

  @Test
  void watchDoesNotChangeTheClusterWhileAnotherNodeWorks() throws Exception {
    BlockingQueue<Exchange> streams = leader.intercept(EVENTS);
    var _ = client.watch("a").start(_ -> {});
    TestNode.until(() -> !streams.isEmpty() || configured.count(EVENTS) > 1);
    assertEquals("first", transport.router.cluster());
  }

  @Test
  void watchFollowsAClusterThatHasReplacedAllNodes() throws Exception {
    replace(leader);
    var _ = client.watch("a").start(_ -> {});
    TestNode.until(() -> transport.router.cluster().equals("second"));
  }

  private static void replace(FakeNode node) {
    node.setHeader("Holdfast-Cluster", "second");
    node.reject(EVENTS, 421, "wrong_cluster");
    node.reject("/v1/notices", 421, "wrong_cluster");
  }
}
