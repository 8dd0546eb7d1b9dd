package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.HolderView;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.ViewChange;
import holdfast.ViewedHolder;
import holdfast.internal.FakeNode.Exchange;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Views of a scripted stream. A holder is written as its lock, its token and any state. */
class ViewTest {
  private final BlockingQueue<String> changes = new LinkedBlockingQueue<>();
  private FakeNode node;
  private BlockingQueue<Exchange> streams;
  private HoldfastClient client;

  @SuppressWarnings("NullAway.Init") // Each test accepts a stream.
  private Exchange stream;

  @BeforeEach
  void start() throws IOException {
    node = new FakeNode();
    streams = node.intercept("/v1/events");
    client = node.settings().build();
  }

  @AfterEach
  void stop() {
    client.close();
    node.close();
  }

  @Test
  void viewListsOnlyHoldersAndReportsOnlyRealChanges() throws Exception {
    HolderView view =
        open((change, _) -> note(change), "held b 2", "held a 3", "held a 1", "held a 1");
    expect("added b 2", "added a 3", "added a 1", "synced");
    assertEquals(List.of("a 1", "a 3", "b 2"), holdersOf(view));
    assertSame(view.holders(), view.holders());
    assertThrows(UnsupportedOperationException.class, view.holders()::clear);

    stream.send("c.1.0", "{type: resting, lock: c, holder: {token: 4, mode: resting}}");
    stream.send("c.1.0", "{type: queued, lock: a, waiter: {sequence: 5}}");
    send("changed a 1", "synced", "released d 9", "changed a 1 ready", "expired a 3");
    stream.send("c.1.0", "{type: revoked, lock: b, holder: {token: 2, revoked: true}}");
    expect("changed a 1 ready", "removed a 3", "changed b 2 revoked");
    assertEquals(List.of("a 1 ready", "b 2 revoked"), holdersOf(view));
  }

  @Test
  void interruptedResetKeepsTheHoldersAndEndsInDifferences() throws Exception {
    HolderView view = open((change, _) -> note(change), "held a 1", "held b 2", "held c 3");
    expect("added a 1", "added b 2", "added c 3", "synced");
    send("reset", "held d 4");
    expect("stale");
    reconnect();
    assertFalse(view.isSynced());
    assertEquals(List.of("a 1", "b 2", "c 3"), holdersOf(view));

    send("reset", "held a 5", "held b 2", "held c 3 ready", "granted e 6", "broken e 6", "synced");
    expect("removed a 1", "added a 5", "changed c 3 ready", "synced");
    assertTrue(view.isSynced());
  }

  @Test
  void brokenStreamIsStaleUntilItHasCaughtUp() throws Exception {
    open((change, _) -> note(change), "held a 1");
    reconnect();
    reconnect();
    send("released a 1", "synced");
    expect("added a 1", "synced", "stale", "removed a 1", "synced");
  }

  @Test
  void blockedListenerDelaysNothingAndGetsMergedChanges() throws Exception {
    var blocked = new CompletableFuture<Void>();
    var unblocked = new CompletableFuture<Void>();
    HolderView view =
        open(
            (change, own) -> {
              note(change);
              if (change instanceof ViewChange.Synced) {
                blocked.complete(null);
                unblocked.join();
              }
            },
            "held a 1",
            "held b 2");
    blocked.get();
    try {
      send("changed b 2 ready", "granted a 3", "released a 1", "changed b 2", "changed a 3 ready");
      for (int flaps = 0; flaps < (ChangeQueue.UNMERGED_MAX - 8) / 4; flaps++) {
        send("granted c 4", "released c 4", "reset", "held a 3 ready", "held b 2", "synced");
      }
      // Only the last change exceeds the limit, so all of them are merged.
      send("reset", "held a 3 ready", "held b 2", "synced", "granted d 5", "changed d 5 ready");
      TestNode.until(() -> holdersOf(view).contains("d 5 ready"));
    } finally {
      unblocked.complete(null);
    }
    expect("added a 1", "added b 2", "synced");
    expect("stale", "removed a 1", "added a 3 ready", "added d 5 ready", "synced");
  }

  @Test
  void listenerThatThrowsContinuesAndCanCloseTheView() throws Exception {
    try (var log = new LogCapture()) {
      HolderView view =
          open(
              (change, own) -> {
                note(change);
                if (changes.size() == 1) {
                  throw new IllegalStateException("a mistake");
                }
                own.close();
              },
              "held a 1",
              "held b 2");
      view.await();
      assertEquals(List.of("added a 1", "added b 2"), List.copyOf(changes));
      assertEquals(1, log.count("a mistake"));
      assertFalse(view.isSynced());
      assertEquals(List.of("a 1", "b 2"), holdersOf(view));
    }
  }

  @Test
  void denialEndsTheViewAsStale() throws Exception {
    HolderView view = open((change, _) -> note(change), "held a 1");
    stream.http().close();
    streams.take().reject(403, "forbidden");
    assertEquals("forbidden", assertThrows(HoldfastException.class, view::await).code());
    assertEquals(List.of("added a 1", "synced", "stale"), List.copyOf(changes));
    assertEquals(List.of("a 1"), holdersOf(view));
  }

  @Test
  void openingFailsAfterADenial() {
    node.reject("/v1/events", 403, "forbidden");
    assertEquals("forbidden", assertThrows(HoldfastException.class, () -> client.view("a")).code());
  }

  @Test
  void openingWaitsUntilTheClientCloses() throws Exception {
    Future<HolderView> opening = NodeFixture.inThread(() -> client.view("a"));
    streams.take().reject(503, "no_leader");
    stream = streams.take().beginStream();
    send("reset", "held a 1");
    client.close();
    Throwable failure = assertThrows(ExecutionException.class, opening::get).getCause();
    assertEquals("closed", assertInstanceOf(HoldfastException.class, failure).code());
  }

  private HolderView open(BiConsumer<ViewChange, HolderView> listener, String... state)
      throws Exception {
    Future<HolderView> opening = NodeFixture.inThread(() -> client.viewPrefix("", listener));
    stream = streams.take().beginStream();
    send("reset");
    send(state);
    send("synced");
    return opening.get();
  }

  private void reconnect() throws Exception {
    stream.http().close();
    stream = streams.take().beginStream();
  }

  private void send(String... events) throws IOException {
    for (String event : events) {
      String[] words = event.split(" ", -1);
      Json data = new Json().put("type", words[0]);
      if (words.length > 1) {
        Json holder = new Json().put("token", Long.parseLong(words[2]));
        if (words.length > 3) {
          holder.put("metadata", new Json().put("state", words[3]));
        }
        data.put("lock", words[1]).put("holder", holder);
      }
      stream.send("c.1.0", data.toString());
    }
  }

  private void expect(String... expected) throws InterruptedException {
    for (String change : expected) {
      assertEquals(change, changes.take());
    }
  }

  private void note(ViewChange change) {
    changes.add(
        switch (change) {
          case ViewChange.Added added -> "added " + describe(added.holder());
          case ViewChange.Changed changed -> "changed " + describe(changed.holder());
          case ViewChange.Removed removed -> "removed " + describe(removed.holder());
          case ViewChange.Synced _ -> "synced";
          case ViewChange.Stale _ -> "stale";
        });
  }

  private static List<String> holdersOf(HolderView view) {
    return view.holders().stream().map(ViewTest::describe).toList();
  }

  private static String describe(ViewedHolder holder) {
    String state = holder.metadata().isEmpty() ? "" : " " + holder.metadata().get("state");
    return holder.lockName()
        + " "
        + holder.token()
        + state
        + (holder.isRevoked() ? " revoked" : "");
  }
}
