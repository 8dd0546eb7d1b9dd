package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.LockLostException;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/**
 * Work that fills the heap leaves it full for the client's next steps. These tests simulate that in
 * the clock, which nearly every step reads.
 */
class FullHeapTest extends NodeFixture {
  /** For each of the thread's next readings of the clock, whether it fails. */
  private static final ThreadLocal<Queue<Boolean>> FAULTS =
      ThreadLocal.withInitial(ArrayDeque::new);

  /** The client notices an abandoned lock at its next renewal. */
  private static final Duration TTL = Duration.ofSeconds(9);

  @Override
  Settings settings() {
    Settings settings = super.settings();
    settings.wallClock =
        () -> {
          if (Boolean.TRUE.equals(FAULTS.get().poll())) {
            throw new OutOfMemoryError("simulated");
          }
          return System.currentTimeMillis();
        };
    return settings;
  }

  private static void failReadings(int after, int count) {
    FAULTS.get().addAll(Collections.nCopies(after, false));
    FAULTS.get().addAll(Collections.nCopies(count, true));
  }

  @Test
  void lockWhoseReleaseFailsIsNoLongerRenewed() throws Exception {
    List<Grant> grants = new ArrayList<>();
    Work<Grant, RuntimeException> work =
        grant -> {
          grants.add(grant);
          failReadings(0, 1);
        };
    HeldLock bystander = client.mutex(name + "/bystander").withTtl(TTL).acquire();
    assertThrows(OutOfMemoryError.class, () -> client.mutex(name).withTtl(TTL).runLocked(work));
    assertThrows(
        OutOfMemoryError.class, () -> client.job(name + "/job").withTtl(TTL).runOnce("a", work));
    HeldLock held = client.mutex(name + "/held").withTtl(TTL).acquire();
    work.run(held);
    assertThrows(OutOfMemoryError.class, held::close);

    TestNode.until(() -> grants.stream().noneMatch(Grant::isActive));
    assertTrue(bystander.isActive());
    bystander.close();
  }

  @Test
  void lockIsNotRenewedWhereverItsAcquireFails() throws Exception {
    List<String> locks = new ArrayList<>();
    var hasStarted = new AtomicBoolean();
    for (int step = 0; !hasStarted.get(); step++) {
      List<String> pair = List.of(name + step + "a", name + step + "b");
      locks.addAll(pair);
      failReadings(step, 1);
      try {
        client
            .multiLock(pair)
            .withTtl(Duration.ofSeconds(2))
            .runLocked(grant -> {
              hasStarted.set(!FAULTS.get().isEmpty());
              FAULTS.get().clear();
            });
      } catch (OutOfMemoryError | LockLostException expected) {
        FAULTS.get().clear();
      }
    }
    for (String lock : locks) {
      TestNode.until(() -> node.holders(lock).isEmpty());
    }
  }

  @Test
  void partitionRestartsOrIsGivenUpWhereverTheHeapIsFull() throws Exception {
    record Trial(String group, AtomicInteger calls, Worker worker) {}
    List<Trial> trials = new ArrayList<>();
    for (int step = 0; step < 12; step++) {
      int after = step;
      String group = name + "/" + step;
      var calls = new AtomicInteger();
      Worker worker =
          client
              .partitionGroup(group, 1)
              .withRetryDelay(Duration.ofMillis(100))
              .start(partition -> {
                if (calls.incrementAndGet() == 1) {
                  failReadings(after, 3);
                } else {
                  partition.awaitStop();
                }
              });
      trials.add(new Trial(group, calls, worker));
    }
    for (Trial trial : trials) {
      TestNode.until(() -> trial.calls().get() > 1 || !trial.worker().isRunning());
      if (trial.calls().get() == 1) {
        var error = assertThrows(HoldfastException.class, trial.worker()::await);
        assertInstanceOf(OutOfMemoryError.class, error.getCause());
        TestNode.until(() -> node.holders(trial.group() + "/partitions/0").isEmpty());
      }
    }
    assertTrue(trials.stream().anyMatch(trial -> trial.calls().get() == 1));
    assertTrue(trials.stream().anyMatch(trial -> trial.calls().get() > 1));
  }

  @Test
  void logsAndErrorHandlersResumeAfterAFailedMessage() throws Exception {
    var threads = new Threads(Clock.system(settings().wallClock));
    try {
      var mailbox = new Mailbox(threads);
      var delivered = new CountDownLatch(2);
      failReadings(0, 1);
      assertThrows(OutOfMemoryError.class, () -> mailbox.post(delivered::countDown));
      mailbox.post(delivered::countDown);
      delivered.await();
    } finally {
      threads.close();
    }
  }
}
