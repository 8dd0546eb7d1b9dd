package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.LockDetails;
import holdfast.LockSummary;
import holdfast.LockSummary.Contender;
import holdfast.QueuePosition;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Seeing who holds and who waits. */
class InspectionTest extends NodeFixture {
  /** Returns a reader that gets these pages. */
  private static LockReader readerOf(String... pages) {
    Queue<String> remaining = new ArrayDeque<>(List.of(pages));
    return new LockReader(_ -> Json.parse(remaining.remove()));
  }

  private static List<Long> sequences(List<? extends Contender> contenders) {
    return contenders.stream().map(Contender::sequence).toList();
  }

  @Test
  void waiterLearnsItsPositionAndOthersSeeIt() throws Exception {
    Map<String, ?> metadata =
        Map.of("port", 80L, "load", 0.5, "tags", List.of("a", true), "at", Map.of("zone", "b"));
    List<QueuePosition> ofFreeLock = new ArrayList<>();
    HeldLock holder =
        client.mutex(name).withMetadata(metadata).withQueueListener(ofFreeLock::add).acquire();
    var queued = new CompletableFuture<QueuePosition>();
    var waiter =
        client
            .mutex(name)
            .withQueueListener(position -> {
              queued.complete(position);
              throw new IllegalStateException("a failed listener does not end the wait");
            });
    var granted = inThread(() -> waiter.callLocked(grant -> grant.sequence()));
    long sequence = queued.get().sequence();

    LockDetails lock = client.inspect(name);
    assertEquals(List.of(holder.sequence()), sequences(lock.holders()));
    assertEquals(metadata, lock.holders().getFirst().metadata());
    assertEquals(List.of(sequence), sequences(lock.waiters()));
    assertEquals(1, queued.get().position());
    assertEquals(List.of(), ofFreeLock);
    holder.close();
    assertEquals(sequence, granted.get());
  }

  @Test
  void metadataMustBeJson() {
    for (Object value : List.of(Duration.ZERO, Double.NaN, Map.of(1, 2), "x".repeat(4096))) {
      assertThrows(
          IllegalArgumentException.class,
          () -> client.mutex(name).withMetadata(Map.of("field", value)));
    }
  }

  @Test
  void metadataHasTheSizeLimitOfTheNode() throws Exception {
    List<Object> values =
        List.of("<&>é\u2028\u2029\n", 1.0, 1e7, 0.5, 1e-7, true, Map.of(), List.of());
    int bytesOnTheNode = 61;
    String padding = "x".repeat(4096 - bytesOnTheNode);
    client.mutex(name).withMetadata(Map.of("a", values, "b", padding)).acquire().close();

    Map<String, ?> tooLarge = Map.of("a", values, "b", padding + "x");
    assertThrows(IllegalArgumentException.class, () -> client.mutex(name).withMetadata(tooLarge));
    var _ = client.election(name).withValue("\u2028<".repeat(1000));
  }

  @Test
  void allHoldersOfASharedLockAreListed() throws Exception {
    try (var session = client.openSession(Duration.ofHours(1))) {
      List<Long> held = new ArrayList<>();
      for (int i = 0; i < 102; i++) {
        held.add(session.readLock(name).acquire().sequence());
      }
      assertEquals(held, sequences(client.inspect(name).holders()));
      assertEquals(held, sequences(client.list(name).getFirst().holders()));
    }
  }

  @Test
  void lockThatChangesHandsBetweenPagesHasOneHolder() throws Exception {
    LockDetails lock =
        readerOf(
                "{holders: [{sequence: 1}], queue: [{sequence: 2}, {sequence: 3}], cursor: 'a'}",
                "{holders: [{sequence: 2}], queue: [{sequence: 4}], cursor: 'b'}",
                "{holders: [], queue: [{sequence: 5}]}")
            .inspect(name);
    assertEquals(List.of(2L), sequences(lock.holders()));
    assertEquals(List.of(3L, 4L, 5L), sequences(lock.waiters()));
  }

  /**
   * A node that cannot list a lock in pages then rejects the request, instead of omitting holders.
   */
  @Test
  void everyPageIsRequestedWithALimit() throws Exception {
    List<String> paths = new ArrayList<>();
    new LockReader(
            request -> {
              paths.add(request.path);
              return Json.parse(paths.size() == 1 ? "{cursor: 'b'}" : "{}");
            })
        .inspect("a");
    assertEquals(List.of("/v1/locks/a?limit=1000", "/v1/locks/a?limit=1000&cursor=b"), paths);
  }

  /** A node counts unclaimed grants beyond the first 100 as holders, but does not list them. */
  @Test
  void nodeThatReportsTheLastPageIsTrusted() throws Exception {
    LockDetails lock =
        readerOf("{holders: [{sequence: 1}], holderCount: 50, cursor: null}").inspect(name);
    assertEquals(List.of(1L), sequences(lock.holders()));
  }

  @Test
  void listReadsLocksSeparatelyIfTheNodeCannotListAllHolders() throws Exception {
    List<String> paths = new ArrayList<>();
    var reader =
        new LockReader(request -> {
          paths.add(request.path);
          return switch (paths.size()) {
            case 1 -> throw new HoldfastException("invalid_request", "unknown parameter");
            case 2 -> Json.parse("{locks: [{lock: 'a', holders: [], holderCount: 2}]}");
            default -> Json.parse("{holders: [{sequence: 1}, {sequence: 2}]}");
          };
        });
    assertEquals(List.of(1L, 2L), sequences(reader.list("a").getFirst().holders()));
    String listing = "/v1/locks?limit=1000&prefix=a";
    assertEquals(List.of(listing + "&allHolders=true", listing, "/v1/locks/a?limit=1000"), paths);
  }

  @Test
  void listFollowsTheCursorPastAnEmptyPage() throws Exception {
    List<LockSummary> locks =
        readerOf(
                "{locks: [{lock: 'a'}], cursor: 'a'}",
                "{locks: [], cursor: 'b'}",
                "{locks: [{lock: 'c'}]}")
            .list("");
    assertEquals(List.of("a", "c"), locks.stream().map(LockSummary::name).toList());
  }
}
