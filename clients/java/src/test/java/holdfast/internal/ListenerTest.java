package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.ClientEvent;
import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastClient;
import holdfast.HoldfastSession;
import holdfast.LockLostException;
import holdfast.SessionLostException;
import holdfast.Worker;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ListenerTest extends NodeFixture {
  private List<String> heard = List.of();

  @Override
  Settings settings() {
    List<String> events = new CopyOnWriteArrayList<>();
    heard = events;
    return super.settings().listener(event -> record(events, event));
  }

  /** Leaves out the events that a stall of the machine can cause. */
  private void record(List<String> events, ClientEvent event) {
    switch (event) {
      case ClientEvent.Grant grant -> events.add("grant " + suffix(grant.lockName()));
      case ClientEvent.Release release -> events.add("release " + suffix(release.lockName()));
      case ClientEvent.Loss loss -> events.add(loss.endedBy() + " " + suffix(loss.lockName()));
      default -> {}
    }
  }

  private String suffix(String lock) {
    return lock.substring(name.length());
  }

  @Test
  void everyRecipeReportsItsGrantAndItsRelease() throws Exception {
    try (HeldLock held = client.readLock(name + "a").acquire()) {
      assertFalse(client.mutex(name + "a").tryRunLocked(_ -> {}));
    }
    client.job(name + "b").runOnce("only", _ -> {});
    client.election(name + "c").start(_ -> {}).await();
    try (HoldfastSession session = client.openSession()) {
      var _ = session.mutex(name + "d").acquire();
    }
    var started = new CompletableFuture<Grant>();
    try (Worker worker = client.partitionGroup(name + "e", 1).start(started::complete)) {
      started.get();
    }
    assertHeard(
        "grant a, release a, grant b, release b, grant c, release c, grant d, release d, "
            + "grant e/partitions/0, release e/partitions/0");
  }

  @Test
  void multiLockReportsEachLock() throws Exception {
    client.multiLock(name + "a", name + "b").runLocked(_ -> {});
    TestNode.until(() -> heard.size() == 4);
    assertEquals(
        List.of("grant a", "grant b", "release a", "release b"), heard.stream().sorted().toList());
  }

  @Test
  void revocationIsReportedAfterTheHolderHasStoppedAndABreakAtOnce() throws Exception {
    HeldLock revoked = client.mutex(name + "a").acquire();
    node.post(revoked, "revoke", new Json());
    revoked.awaitStop();
    HeldLock broken = client.mutex(name + "b").acquire();
    node.breakLock(broken);
    TestNode.until(() -> heard.contains("broken b"));
    assertThrows(LockLostException.class, revoked::close);
    assertThrows(LockLostException.class, broken::close);
    assertHeard("grant a, grant b, broken b, revoked a");
  }

  @Test
  void releaseThatRevealsALossIsNoRelease() throws Exception {
    HeldLock lock = client.mutex(name + "a").acquire();
    node.post(lock, "release", new Json());
    assertThrows(LockLostException.class, lock::close);
    assertHeard("grant a, released a");
  }

  @Test
  void lostSessionReportsEachOfItsLocks() throws Exception {
    HoldfastSession session = client.openSession();
    HeldLock lock = session.mutex(name + "a").acquire();
    node.revokeSession(session.id());
    lock.awaitStop();
    assertThrows(SessionLostException.class, session::close);
    assertHeard("grant a, revoked a");
  }

  @Test
  void blockedListenerDelaysNoCallAndItsQueueIsBounded() throws Exception {
    var unblocked = new CompletableFuture<Void>();
    var calls = new AtomicInteger();
    Settings settings =
        settings()
            .listener(_ -> {
              unblocked.join();
              calls.incrementAndGet();
              throw new IllegalStateException("the test's failure");
            });
    try (var log = new LogCapture();
        HoldfastClient slow = settings.build()) {
      ListenerQueue events = ((DefaultClient) slow).engine().events;
      for (int count = 0; count < ListenerQueue.EVENTS_MAX + 10; count++) {
        events.publish(new ClientEvent.Recovered(""));
      }
      assertTrue(slow.mutex(name).tryRunLocked(_ -> {}));
      TestNode.until(slow::isReachable);
      unblocked.complete(null);
      TestNode.until(() -> calls.get() >= ListenerQueue.EVENTS_MAX);
      slow.close();
      assertEquals(ListenerQueue.EVENTS_MAX, calls.get());
      assertEquals(1, log.count("events behind"));
      assertEquals(1, log.count("the test's failure"));
      assertFalse(slow.isReachable());
    }
  }

  private void assertHeard(String expected) throws Exception {
    List<String> events = List.of(expected.split(", "));
    TestNode.until(() -> heard.size() >= events.size());
    client.close();
    assertEquals(events, heard);
  }
}
