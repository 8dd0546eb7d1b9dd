package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class OutageTest {
  @Test
  void endOfAReportedOutageIsLoggedOnce() throws Exception {
    try (var log = new LogCapture();
        var node = new FakeNode()) {
      try (var client = node.settings().timeout(Duration.ofHours(1)).build()) {
        node.reject("/v1/locks/a", 503, "no_leader");
        var read = NodeFixture.inThread(() -> client.inspect("a"));
        TestNode.until(() -> log.count("the cluster is unavailable") > 0);
        assertEquals(0, log.count("available again"));
        node.respond("/v1/locks/a", "{holders: []}");
        read.get();
        client.inspect("a");
      }
      assertEquals(1, log.count("the cluster is available again"));
    }
  }
}
