package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.Leadership;
import holdfast.LockLostException;
import holdfast.Worker;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class MetadataTest extends NodeFixture {
  private static final Map<String, String> READY = Map.of("state", "ready");
  private static final Map<String, String> DRAINING = Map.of("state", "draining");

  private Map<String, @Nullable Object> metadataOf(String lock) throws InterruptedException {
    return client.inspect(lock).holders().getFirst().metadata();
  }

  @Test
  void holderReplacesAllFieldsOfOneLockUntilItsRelease() throws Exception {
    Map<String, String> initial = Map.of("value", "first");
    var both = client.multiLock(name, name + "/b").withMetadata(initial).acquire();
    Grant grant = both.grant(name);
    grant.setMetadata(READY);
    assertThrows(
        IllegalArgumentException.class, () -> grant.setMetadata(Map.of("a", "x".repeat(4096))));
    assertEquals(READY, metadataOf(name));
    assertEquals(initial, metadataOf(name + "/b"));
    both.close();
    assertEquals(
        "released", assertThrows(HoldfastException.class, () -> grant.setMetadata(READY)).code());
  }

  @Test
  void leaderKeepsItsValueAndProclaimKeepsTheOtherFields() throws Exception {
    var leading = new CompletableFuture<Leadership>();
    client
        .election(name)
        .withValue("a")
        .start(term -> {
          leading.complete(term);
          term.awaitStop();
        });
    Leadership term = leading.get();
    term.setMetadata(READY);
    assertEquals(Map.of("value", "a", "state", "ready"), metadataOf(name));
    term.proclaim("b");
    assertEquals(Map.of("value", "b", "state", "ready"), metadataOf(name));
    term.setMetadata(Map.of("value", "c"));
    assertEquals(Map.of("value", "c"), metadataOf(name));
  }

  @Test
  void stoppedWorkSaysThatItDrainsAndKeepsItsInterrupt() throws Exception {
    var started = new CompletableFuture<Void>();
    var published = new CompletableFuture<Map<String, @Nullable Object>>();
    Worker member =
        client
            .reopeningSession()
            .withMember(name)
            .start(session -> {
              started.complete(null);
              awaitInterrupt();
              session.member().setMetadata(DRAINING);
              assertTrue(Thread.interrupted());
              published.complete(metadataOf(name));
            });
    started.get();
    member.close();
    assertEquals(DRAINING, published.resultNow());
  }

  @Test
  void proclaimEndsTheLoopOfALeaderThatIsToldToStop() throws Exception {
    var started = new CompletableFuture<Void>();
    var interrupted = new CompletableFuture<InterruptedException>();
    Worker candidate =
        client
            .election(name)
            .start(term -> {
              started.complete(null);
              awaitInterrupt();
              interrupted.complete(
                  assertThrows(InterruptedException.class, () -> term.proclaim("progress")));
            });
    started.get();
    candidate.close();
    assertTrue(interrupted.isDone());
  }

  @Test
  void revokedHolderSaysThatItDrainsUntilItsRelease() throws Exception {
    try (var session = client.openSession(Duration.ofHours(1))) {
      HeldLock lock = session.mutex(name).acquire();
      node.post(lock, "revoke", new Json());
      lock.awaitStop();
      lock.setMetadata(DRAINING);
      assertEquals(DRAINING, metadataOf(name));
      assertThrows(LockLostException.class, lock::close);
      TestNode.until(() -> node.holders(name).isEmpty());
      assertThrows(LockLostException.class, () -> lock.setMetadata(READY));
    }
  }

  @Test
  void restartedWorkOfAPartitionContinuesItsRevisions() throws Exception {
    BlockingQueue<Object> published = new LinkedBlockingQueue<>();
    var calls = new AtomicLong();
    client
        .partitionGroup(name, 1)
        .withRetryDelay(Duration.ofMillis(1))
        .withErrorHandler(published::add)
        .start(partition -> {
          partition.setMetadata(Map.of("call", calls.incrementAndGet()));
          published.add(metadataOf(partition.lockName()));
        });
    assertEquals(Map.of("call", 1L), published.take());
    assertEquals(Map.of("call", 2L), published.take());
  }
}
