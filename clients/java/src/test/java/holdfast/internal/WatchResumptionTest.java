package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.WatchEvent;
import holdfast.Worker;
import holdfast.internal.FakeNode.Exchange;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class WatchResumptionTest {
  private static final String PATH = "/v1/events";
  private static final String QUERY = "lock=a&state=true";

  private final BlockingQueue<WatchEvent> events = new LinkedBlockingQueue<>();
  private final BlockingQueue<HoldfastException> errors = new LinkedBlockingQueue<>();
  private FakeNode node;
  private BlockingQueue<Exchange> streams;

  @SuppressWarnings("NullAway.Init") // Each test starts a watch.
  private HoldfastClient client;

  @BeforeEach
  void startNode() throws IOException {
    node = new FakeNode();
    streams = node.intercept(PATH);
  }

  @AfterEach
  void stop() {
    client.close();
    node.close();
  }

  @Test
  void hiddenEventsAdvanceTheCursorAndMalformedOnesDoNot() throws Exception {
    watch(node.settings());
    Exchange stream = synced();
    stream.send("c.2.0", "{type: progress}");
    stream.send("c.3.0", "{type: future}");
    stream.send("c.4.0", "{type: granted, lock: a}");
    Exchange resumed = streams.take();
    assertEquals(QUERY + "&after=c.3.0", resumed.query());
    assertEquals(List.of(), List.copyOf(events));

    resumed.beginStream().send("", "{type: reset}");
    resumed.http().close();
    assertEquals(QUERY, streams.take().query());
    assertEquals(List.of(), List.copyOf(errors));
  }

  @Test
  void watchStartsOverInARestoredCluster() throws Exception {
    watch(node.settings());
    synced().http().close();
    streams.take().reject(503, "no_leader");
    streams.take().respond(403, "a gateway's page");
    streams.take().reject(400, "invalid_request");
    assertEquals(QUERY, streams.take().query());
    assertEquals(List.of(), List.copyOf(errors));
  }

  @ParameterizedTest
  @ValueSource(strings = {"unauthenticated", "forbidden"})
  void denialEndsAWatchWithAFixedKey(String code) throws Exception {
    Worker watch = watch(node.settings().key("hf_1"));
    synced().send("c.1.0", "{type: dropped, reason: access}");
    streams.take().reject(code.equals("forbidden") ? 403 : 401, code);
    assertEquals(code, assertThrows(HoldfastException.class, watch::await).code());
  }

  @Test
  void watchWaitsForTheReplacementOfAKeyThatHasWorked() throws Exception {
    watch(node.settings().keySupplier(() -> "hf_1"));
    synced().http().close();
    streams.take().reject(401, "unauthenticated");
    streams.take().reject(401, "unauthenticated");
    streams.take().beginStream().send("c.2.0", "{type: left, lock: a, waiter: {sequence: 1}}");
    assertEquals("left", events.take().type());
    assertEquals("unauthenticated", errors.take().code());
    assertEquals(List.of(), List.copyOf(errors));
  }

  @Test
  void keyThatIsInvalidFromTheStartEndsTheWatch() throws Exception {
    Worker watch = watch(node.settings().keySupplier(() -> "hf_1"));
    streams.take().reject(401, "unauthenticated");
    assertThrows(HoldfastException.class, watch::await);
  }

  @Test
  void denialOfOneNodeIsConfirmedAtAnother() throws Exception {
    try (var second = new FakeNode()) {
      node.reject(PATH, 403, "forbidden");
      streams = second.intercept(PATH);
      watch(node.settings().endpoints(List.of(node.url(), second.url())));
      synced().http().close();
      TestNode.until(() -> node.hasReceived(PATH));
      synced();
    }
  }

  private Worker watch(Settings settings) {
    client = settings.build();
    return client.watch("a").withErrorHandler(errors::add).start(events::add);
  }

  private Exchange synced() throws Exception {
    Exchange stream = streams.take().beginStream();
    stream.send("c.1.0", "{type: synced}");
    assertEquals("synced", events.take().type());
    return stream;
  }
}
