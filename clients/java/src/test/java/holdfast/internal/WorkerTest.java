package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Election;
import holdfast.Grant;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.Leader;
import holdfast.Leadership;
import holdfast.Partition;
import holdfast.RunOnceJob;
import holdfast.ScheduledJob;
import holdfast.StopSignal;
import holdfast.Work;
import holdfast.WorkFailedException;
import holdfast.Worker;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Elections, jobs and partitions. The conformance suite covers their behavior under faults. */
class WorkerTest extends NodeFixture {
  private ScheduledJob dueJob() {
    return client
        .scheduledJob(name, "@yearly")
        .withTimeZone(ZoneOffset.UTC)
        .withCatchUp(Duration.ofDays(400));
  }

  private String runState() throws Exception {
    return node.read("/v1/jobs/" + Names.encode(name)).objects("runs").getFirst().text("state");
  }

  @Test
  void observerSeesEachLeaderAndItsValue() throws Exception {
    BlockingQueue<String> seen = new LinkedBlockingQueue<>();
    Election election = client.election(name);
    election.observe(leader -> seen.add(leader.flatMap(Leader::value).orElse("none")));
    assertEquals("none", seen.take());

    var term = new CompletableFuture<Leadership>();
    try (Worker candidate =
        election
            .withValue("starting")
            .start(leadership -> {
              term.complete(leadership);
              leadership.awaitStop();
            })) {
      assertEquals("starting", seen.take());
      term.get().proclaim("{\"port\": 1}");
      assertEquals("{\"port\": 1}", seen.take());
      assertEquals(term.get().token(), election.leader().orElseThrow().token());
    }
    assertEquals("none", seen.take());
    assertEquals(
        "released",
        assertThrows(HoldfastException.class, () -> term.get().proclaim("late")).code());
  }

  @Test
  void secondLiveScheduleOfAJobIsRejected() {
    ScheduledJob job = client.scheduledJob(name, "@yearly");
    job.start(run -> {}).stop();
    try (Worker replacement = job.start(run -> {});
        HoldfastClient other = settings().build()) {
      client.scheduledJob(name + "-other", "@yearly").start(run -> {});
      other.scheduledJob(name, "@yearly").start(run -> {});
      var error = assertThrows(IllegalArgumentException.class, () -> job.start(run -> {}));
      assertTrue(error.toString().contains("Give each task its own job name"));
      assertTrue(replacement.isRunning());
    }
  }

  @Test
  void failedRunIsRetriedUnlessItWasMarkedDone() throws Exception {
    RunOnceJob job = client.job(name).withRetryDelay(Duration.ZERO).withKeepRuns(true);
    // The limit on the cause must not split a surrogate pair, at either parity.
    for (String prefix : List.of("", "\0")) {
      assertThrows(
          IOException.class,
          () ->
              job.runOnce(
                  "only",
                  run -> {
                    throw new IOException(prefix + "🔒".repeat(300));
                  }));
      assertEquals(List.of(), node.holders(name));
    }
    assertThrows(
        IOException.class,
        () ->
            job.runOnce(
                "only",
                run -> {
                  assertEquals(3, run.attempt());
                  run.markDone();
                  throw new IOException("after the commit");
                }));
    assertFalse(job.runOnce("only", run -> {}));
  }

  @Test
  void runThatTheApplicationInterruptsIsNotDone() throws Exception {
    assertThrows(
        InterruptedException.class,
        () -> client.job(name).runOnce("only", run -> Thread.currentThread().interrupt()));
    assertTrue(client.job(name).runOnce("only", run -> {}));
  }

  @Test
  void drainingRunFinishesAndCanStillUseTheClient() throws Exception {
    Engine engine = ((DefaultClient) client).engine();
    dueJob()
        .start(run -> {
          client.close();
          engine.draining.sleep(Waits.FOREVER_MS);
          client.mutex(name + "/step").runLocked(grant -> run.ensureActive());
        })
        .await();
    assertEquals("done", runState());
  }

  @Test
  void runThatOutlastsTheDrainIsNotDone() throws Exception {
    dueJob()
        .withDrain(Duration.ofMillis(10))
        .start(run -> {
          client.close();
          awaitInterrupt();
        })
        .await();
    assertNotEquals("done", runState());
    assertEquals(List.of(), node.holders(name));
  }

  @Test
  void runStopsAsSoonAsAnyOtherLockLearnsOfClosing() throws Exception {
    var started = new CompletableFuture<Grant>();
    var wasActive = new CompletableFuture<Boolean>();
    ((DefaultClient) client)
        .engine()
        .closing
        .onCancel(reason -> wasActive.complete(started.join().isActive()));
    dueJob()
        .withDrain(Duration.ZERO)
        .start(run -> {
          started.complete(run);
          run.awaitStop();
        });
    started.get();
    client.close();
    assertFalse(wasActive.get());
  }

  @Test
  void terminationCallbacksKeepTheJvmAlive() throws Exception {
    Worker worker = client.election(name).start(StopSignal::awaitStop);
    BlockingQueue<Boolean> wasDaemon = new LinkedBlockingQueue<>();
    var _ = worker.termination().thenRun(() -> wasDaemon.add(Thread.currentThread().isDaemon()));
    worker.stop();
    assertFalse(wasDaemon.take());
  }

  @Test
  void invalidScheduleEndsTheWorkerAndReachesItsHandler() throws Exception {
    var reported = new CompletableFuture<HoldfastException>();
    Worker worker =
        client
            .scheduledJob(name, "61 * * * *")
            .withErrorHandler(reported::complete)
            .start(run -> {});
    assertEquals("invalid_request", assertThrows(HoldfastException.class, worker::await).code());
    assertSame(
        reported.get(),
        assertThrows(ExecutionException.class, worker.termination().toCompletableFuture()::get)
            .getCause());
    assertFalse(worker.isRunning());
  }

  @Test
  void failedPartitionIsReportedAndRestartedWithoutItsInterrupt() throws Exception {
    var reported = new CompletableFuture<HoldfastException>();
    BlockingQueue<Boolean> wasInterrupted = new LinkedBlockingQueue<>();
    client
        .partitionGroup(name, List.of("eu"))
        .withRetryDelay(Duration.ofMillis(50))
        .withErrorHandler(reported::complete)
        .start(partition -> {
          wasInterrupted.add(Thread.currentThread().isInterrupted());
          Thread.currentThread().interrupt();
          throw new StackOverflowError();
        });
    assertFalse(wasInterrupted.take());
    assertFalse(wasInterrupted.take());
    var failed = assertInstanceOf(WorkFailedException.class, reported.get());
    assertEquals("eu", assertInstanceOf(Partition.class, failed.grant()).partitionName());
    assertInstanceOf(StackOverflowError.class, failed.getCause());
  }

  @Test
  void blockedErrorHandlerGetsNoDrainTime() throws Exception {
    var reported = new CompletableFuture<HoldfastException>();
    var unblocked = new CompletableFuture<Void>();
    try (HoldfastClient impatient = settings().timeout(Duration.ofMillis(200)).build()) {
      Worker worker =
          impatient
              .scheduledJob(name, "61 * * * *")
              .withErrorHandler(error -> {
                reported.complete(error);
                unblocked.join();
              })
              .start(run -> {});
      reported.get();
      try {
        inThread(Executors.callable(worker::close)).get();
      } finally {
        unblocked.complete(null);
      }
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void scheduledRunThatInterruptsItselfHasFailed(boolean throwsToo) throws Exception {
    var reported = new CompletableFuture<HoldfastException>();
    dueJob()
        .withRetryDelay(Duration.ofHours(1))
        .withErrorHandler(reported::complete)
        .start(run -> {
          Thread.currentThread().interrupt();
          if (throwsToo) {
            throw new IOException("the mail server is down");
          }
        });
    assertInstanceOf(WorkFailedException.class, reported.get());
    Json run = node.read("/v1/jobs/" + Names.encode(name)).objects("runs").getFirst();
    assertTrue(run.objects("failures").getFirst().isTrue("counted"));
    assertTrue(run.has("retryInMs"));
  }

  @Test
  void workersOutlastAShortageOfThreads() throws Exception {
    Set<String> refused = ConcurrentHashMap.newKeySet();
    ((DefaultClient) client).engine().threads.starter =
        thread -> {
          if (refused.add(thread.getName())) {
            throw new OutOfMemoryError("unable to create native thread");
          }
          thread.start();
        };
    var started = new CountDownLatch(3);
    Work<Grant, RuntimeException> work =
        grant -> {
          started.countDown();
          grant.awaitStop();
        };
    List<Worker> workers =
        List.of(
            dueJob().withDrain(Duration.ZERO).start(work),
            client.election(name + "/leader").start(work),
            client.partitionGroup(name, 1).start(work));
    TestNode.until(() -> started.getCount() == 0 || !workers.stream().allMatch(Worker::isRunning));
    assertEquals(0, started.getCount());
    assertEquals(3, refused.size());
  }

  @Test
  void partitionWithoutAThreadIsPublishedAsFailingAndReleasedOnAStop() throws Exception {
    ((DefaultClient) client).engine().threads.starter =
        thread -> {
          throw new OutOfMemoryError("no thread");
        };
    Worker worker = client.partitionGroup(name, 1).start(StopSignal::awaitStop);
    TestNode.until(
        () -> node.read("/v1/partitions/" + Names.encode(name)).toString().contains("no thread"));
    worker.stop();
    worker.await();
    assertEquals(List.of(), node.holders(name + "/partitions/0"));
  }
}
