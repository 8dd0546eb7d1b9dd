package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The test's thread takes the part of a request thread that assists the loop. */
class EventLoopTest {
  private static final Clock STOPPED_CLOCK = new Clock(() -> 0, () -> 0, OptionalLong::empty);

  private final EventLoop loop = new EventLoop(STOPPED_CLOCK, Thread::new);
  private final List<String> steps = new ArrayList<>();
  private final Runnable job = steps::clear;

  @AfterEach
  void stop() {
    loop.stop();
  }

  @Test
  void assistantRunsDueTasksInOrderUntilItHasAJob() {
    loop.schedule(1, () -> steps.add("not due"));
    loop.enqueue(() -> steps.add("first"));
    loop.enqueue(() -> steps.add("offered: " + loop.offerToAssistant(job)));
    loop.enqueue(() -> steps.add("last"));
    assertSame(job, loop.assist());
    assertEquals(List.of("first", "offered: true"), steps);
    assertNull(loop.assist());
    assertEquals(List.of("first", "offered: true", "last"), steps);
  }

  @Test
  void assistantAcceptsOneJobAndOtherThreadsAcceptNone() throws Exception {
    loop.enqueue(() -> {
      assertTrue(loop.offerToAssistant(job));
      steps.add("second offer: " + loop.offerToAssistant(() -> {}));
    });
    assertSame(job, loop.assist());
    assertEquals(List.of("second offer: false"), steps);
    assertFalse(loop.offerToAssistant(job));
    loop.start();
    assertFalse(loop.call(() -> loop.offerToAssistant(job)));
  }

  @Test
  void assistantWakesTheLoopForTheTasksThatItLeaves() throws Exception {
    // Unlike the loop's own thread, this one never wakes up by itself.
    var sleeper = new Thread(LockSupport::park);
    var sleeping = new EventLoop(STOPPED_CLOCK, _ -> sleeper);
    sleeping.start();
    sleeping.enqueue(() -> {
      sleeping.offerToAssistant(job);
      sleeping.execute(() -> {});
    });
    assertSame(job, sleeping.assist());
    sleeper.join();
  }

  @Test
  void repairsPrecedeTheTasksAfterAnAssistantHasFailed() throws Exception {
    loop.afterFailure(() -> steps.add("repair"));
    loop.enqueue(() -> {
      loop.offerToAssistant(job);
      throw new OutOfMemoryError("simulated");
    });
    loop.enqueue(() -> steps.add("next"));
    assertSame(job, loop.assist());
    assertNull(loop.assist());
    loop.start();
    assertEquals(List.of("repair", "next"), loop.call(() -> List.copyOf(steps)));
  }

  @Test
  void assistantRunsNoTimerAfterTheLoopHasStopped() {
    loop.stop();
    loop.schedule(0, () -> steps.add("timer"));
    assertNull(loop.assist());
    assertEquals(List.of(), steps);
  }

  @Test
  void tasksOfManyAssistantsNeverOverlap() throws Exception {
    var running = new AtomicInteger();
    List<Integer> overlaps = new ArrayList<>();
    Runnable task =
        () -> {
          overlaps.add(running.getAndIncrement());
          LockSupport.parkNanos(1000); // Another thread gets the processor.
          running.decrementAndGet();
        };
    Callable<Boolean> assistant =
        () -> {
          for (int count = 0; count < 25; count++) {
            loop.enqueue(task);
            assertNull(loop.assist());
          }
          return true;
        };
    loop.start();
    try (var executor = Executors.newFixedThreadPool(4)) {
      for (var result : executor.invokeAll(Collections.nCopies(4, assistant))) {
        result.get();
      }
    }
    assertEquals(Collections.nCopies(100, 0), loop.call(() -> List.copyOf(overlaps)));
  }

  @Test
  void idleRequestThreadRunsATaskAndTheRequestThatItStarts() throws Exception {
    var threads = new Threads(STOPPED_CLOCK);
    try {
      // The first round finds no idle thread, and the loop's own thread may overtake a later one.
      TestNode.until(() -> {
        var hasOneThread = new CompletableFuture<Boolean>();
        threads.executeBeforeRequest(() -> {
          Thread starter = Thread.currentThread();
          threads.startRequest(() -> hasOneThread.complete(starter.equals(Thread.currentThread())));
        });
        return hasOneThread.get();
      });
    } finally {
      threads.close();
    }
  }
}
