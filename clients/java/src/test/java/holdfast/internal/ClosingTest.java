package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Election;
import holdfast.Grant;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.ScheduledJob;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What closing waits for. */
class ClosingTest extends NodeFixture {
  /** Work that ignores its interrupt, and returns when the test closes it. */
  private static final class Batch implements Work<Grant, RuntimeException>, AutoCloseable {
    final BlockingQueue<Grant> started = new LinkedBlockingQueue<>();
    private final CompletableFuture<Void> finished = new CompletableFuture<>();

    @Override
    public void run(Grant grant) {
      started.add(grant);
      finished.join();
    }

    @Override
    public void close() {
      finished.complete(null);
    }
  }

  private ScheduledJob dueJob(HoldfastClient owner) {
    return owner.scheduledJob(name, "@yearly").withCatchUp(Duration.ofDays(400));
  }

  @Test
  void closingWaitsForWorkBeyondTheTimeoutAndSaysSoOnce() throws Exception {
    HoldfastClient closing = settings().timeout(Duration.ofSeconds(8)).build();
    try (var log = new LogCapture();
        var batch = new Batch()) {
      var _ = inThread(() -> closing.mutex("a").tryRunLocked(batch));
      closing.election("b").start(batch);
      closing.partitionGroup("c", 1).start(batch);
      Worker leader = client.election("d").start(batch);
      List<Grant> grants =
          List.of(
              batch.started.take(),
              batch.started.take(),
              batch.started.take(),
              batch.started.take());
      Future<?> closed = inThread(Executors.callable(closing::close));
      Future<?> leaderClosed = inThread(Executors.callable(leader::close));

      TestNode.until(() -> closed.isDone() || log.count("has waited 15 s") == 2);
      assertFalse(closed.isDone() || leaderClosed.isDone());
      assertEquals(
          1, log.count("for the work under lock a, lock b, lock c/partitions/0, and keeps"));
      assertEquals(1, log.count("for the work under lock d, and keeps"));
      batch.close();
      closed.get();
      leaderClosed.get();
      for (Grant grant : grants) {
        assertEquals(List.of(), node.holders(grant.lockName()));
      }
    }
  }

  @Test
  void runFinishesWhileLeadersAndPartitionsStopAtOnce() throws Exception {
    BlockingQueue<Grant> started = new LinkedBlockingQueue<>();
    Work<Grant, RuntimeException> service =
        grant -> {
          started.add(grant);
          grant.awaitStop();
        };
    try (var log = new LogCapture();
        var batch = new Batch()) {
      dueJob(client).start(batch);
      Worker leader = client.election(name + "/leader").start(service);
      Worker partitions = client.partitionGroup(name, 1).start(service);
      Grant run = batch.started.take();
      TestNode.until(() -> started.size() == 2);

      Future<?> closed = inThread(Executors.callable(client::close));
      leader.await();
      partitions.await();
      assertTrue(run.isActive());
      TestNode.until(() -> log.count(name + " to finish before stopping. Set withDrain") == 1);
      batch.close();
      closed.get();
      assertEquals("done", node.runState(name));
    }
  }

  @Test
  void limitEndsADrainInProgress() throws Exception {
    var started = new CompletableFuture<Grant>();
    dueJob(client)
        .start(run -> {
          started.complete(run);
          run.awaitStop();
        });
    started.get();
    Future<?> closed = inThread(Executors.callable(client::close));
    client.closeWithin(Duration.ofMillis(100));
    closed.get();
    assertNotEquals("done", node.runState(name));
  }

  @Test
  void closingDoesNotWaitForWorkThatHasLostItsLock() throws Exception {
    try (var batch = new Batch()) {
      client.election(name).withMaxHold(Duration.ofSeconds(1)).start(batch);
      batch.started.take();
      client.close();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void closingFromAQueueListenerWithdrawsTheRequest(boolean isInSession) throws Exception {
    // No wait may end merely because the timeout has passed.
    HoldfastClient closing = settings().timeout(Duration.ofHours(1)).build();
    try (var held = client.mutex(name).acquire()) {
      var lock =
          isInSession ? closing.openSession(Duration.ofHours(1)).mutex(name) : closing.mutex(name);
      var waiter = inThread(lock.withQueueListener(_ -> closing.close())::acquire);
      Throwable failure = assertThrows(ExecutionException.class, waiter::get).getCause();
      assertEquals("closed", assertInstanceOf(HoldfastException.class, failure).code());
      assertTrue(closing.closeWithin(Duration.ofHours(1)));
      assertEquals(0, client.inspect(name).queueLength());
    }
  }

  @Test
  void queueListenerWaitsForTheClosingOfAnotherClient() throws Exception {
    HoldfastClient other = settings().build();
    var hasClosed = new CompletableFuture<Boolean>();
    var waiter =
        client
            .mutex(name)
            .withQueueListener(_ -> hasClosed.complete(other.closeWithin(Duration.ofHours(1))));
    try (var held = client.mutex(name).acquire()) {
      var _ = inThread(() -> waiter.callLocked(Grant::token));
      assertTrue(hasClosed.get());
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"candidate's queue listener", "observer", "error handler", "onStop"})
  void closingFromACallbackDoesNotWaitForIt(String callback) throws Exception {
    HoldfastClient closing = settings().timeout(Duration.ofHours(1)).build();
    var returned = new CompletableFuture<Boolean>();
    Runnable close = () -> returned.complete(closing.closeWithin(Duration.ofHours(1)));
    try (var held = client.mutex(name).acquire()) {
      Election taken = closing.election(name);
      Election free = closing.election(name + "/free");
      switch (callback) {
        case "observer" -> taken.observe(_ -> close.run());
        case "error handler" ->
            free.withErrorHandler(_ -> close.run())
                .start(_ -> {
                  throw new IllegalStateException("the work fails");
                });
        case "onStop" ->
            free.withMaxHold(Duration.ofSeconds(1))
                .start(term -> {
                  term.onStop(_ -> close.run());
                  term.awaitStop();
                });
        default -> taken.withQueueListener(_ -> close.run()).start(Grant::awaitStop);
      }
      assertFalse(returned.get());
      assertTrue(closing.closeWithin(Duration.ofHours(1)));
    }
  }

  @ParameterizedTest
  @CsvSource({
    "lock, client, first",
    "lock, client, during",
    "schedule, client, first",
    "schedule, worker, during",
    "schedule, termination, first",
    "partitions, client, first",
    "partitions, termination, during",
    "leader, worker, first"
  })
  void hookDoesNotWaitForWorkThatExits(String recipe, String hook, String moment) throws Exception {
    Process program =
        startProgram(
            ExitingProgram.class, recipe + "-" + hook + "-" + moment, recipe, hook, moment);
    try {
      assertTrue(program.waitFor(1, TimeUnit.MINUTES), "the program has not exited");
      List<String> output = program.inputReader().lines().toList();
      assertEquals(ExitingProgram.STATUS, program.exitValue(), output.toString());
      // Other threads of the work may have been running until the JVM ended.
      assertEquals(1, node.holders(output.getFirst()).size());
    } finally {
      program.destroyForcibly();
    }
  }
}
