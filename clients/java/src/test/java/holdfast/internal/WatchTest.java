package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.LockLostException;
import holdfast.WatchEvent;
import holdfast.WatchEvent.HolderEvent;
import holdfast.WatchEvent.WaiterEvent;
import holdfast.Worker;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class WatchTest extends NodeFixture {
  private BlockingQueue<WatchEvent> events;

  @BeforeEach
  void createQueue() {
    events = new LinkedBlockingQueue<>();
  }

  @Test
  void watchOfAPrefixReportsTheStateAndThenEachChange() throws Exception {
    HeldLock first = client.mutex(name + "/a").withMetadata(Map.of("zone", 1)).acquire();
    client.watchPrefix(name + "/").start(events::add);
    assertEquals(new WatchEvent.Reset(Optional.empty()), events.take());
    var held = assertInstanceOf(HolderEvent.class, events.take());
    assertEquals("held", held.type());
    assertEquals(name + "/a", held.lockName());
    assertEquals(Map.of("zone", 1L), held.holder().metadata());
    assertTrue(assertInstanceOf(WatchEvent.Synced.class, events.take()).id().isPresent());

    client.mutex(name).runLocked(_ -> {});
    Future<Long> second = inThread(() -> client.mutex(name + "/a").callLocked(Grant::sequence));
    var queued = assertInstanceOf(WaiterEvent.class, events.take());
    assertEquals(1, queued.queueLength());
    first.close();
    assertEquals(second.get(), queued.waiter().sequence());
    var released = assertInstanceOf(HolderEvent.class, events.take());
    assertEquals(first.token(), released.holder().token());
    assertEquals(Optional.of("released"), released.endedBy());
    assertEquals(List.of("granted", "released"), takeTypes(2));
  }

  @Test
  void watchResumesAfterAnEventOfAnEarlierOne() throws Exception {
    String id;
    try (HeldLock lock = client.mutex(name).acquire();
        Worker earlier = client.watch(name).withState(false).start(events::add)) {
      assertEquals("reset", events.take().type());
      id = assertInstanceOf(WatchEvent.Synced.class, events.take()).id().orElseThrow();
    }
    client.watch(name).withAfter(id).start(events::add);
    assertEquals(List.of("released"), takeTypes(1));
  }

  @Test
  void stateSaysWhichHolderIsRevoked() throws Exception {
    HeldLock lock = client.mutex(name).acquire();
    node.post(lock, "revoke", new Json());
    client.watch(name).start(events::add);
    assertEquals("reset", events.take().type());
    assertTrue(assertInstanceOf(HolderEvent.class, events.take()).isRevoked());
    lock.awaitStop();
    assertThrows(LockLostException.class, lock::close);
  }

  @Test
  void invalidInputIsRejected() {
    assertThrows(IllegalArgumentException.class, () -> client.watchPrefix("x".repeat(513)));
    assertThrows(IllegalArgumentException.class, () -> client.watch(name).withAfter(""));
    Worker watch = client.watch(name).withAfter("other.1.0").start(events::add);
    assertEquals("invalid_request", assertThrows(HoldfastException.class, watch::await).code());
  }

  @Test
  void blockedListenerDelaysNoCallAndMissesNoEvent() throws Exception {
    var unblocked = new CompletableFuture<Void>();
    client
        .watch(name)
        .start(event -> {
          events.add(event);
          if (event instanceof WatchEvent.Synced) {
            unblocked.join();
          }
        });
    takeTypes(2);
    List<String> expected = new ArrayList<>();
    for (int count = 0; count < 20; count++) {
      client.mutex(name).runLocked(_ -> {});
      expected.addAll(List.of("granted", "released"));
    }
    unblocked.complete(null);
    assertEquals(expected, takeTypes(40));
  }

  @Test
  void failingListenerIsReportedAndClosingEndsTheWatch() throws Exception {
    BlockingQueue<HoldfastException> errors = new LinkedBlockingQueue<>();
    Worker watch =
        client
            .watch(name)
            .withErrorHandler(errors::add)
            .start(event -> {
              Thread.currentThread().interrupt();
              throw new IllegalStateException(event.type());
            });
    assertTrue(errors.take().getMessage().endsWith("reset"));
    assertTrue(errors.take().getMessage().endsWith("synced"));
    client.close();
    watch.await();
    assertFalse(watch.isRunning());
  }

  private List<String> takeTypes(int count) throws InterruptedException {
    List<String> types = new ArrayList<>();
    while (types.size() < count) {
      types.add(events.take().type());
    }
    return types;
  }
}
