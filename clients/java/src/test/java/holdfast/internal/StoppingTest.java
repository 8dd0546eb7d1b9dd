package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.DistributedLock;
import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.Leader;
import holdfast.LockLostException;
import holdfast.StopSignal;
import holdfast.Work;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The rule for interrupts, and closing. */
class StoppingTest extends NodeFixture {
  /** Ends a lease at once, by the same path as a failed renewal. */
  private static void lose(Holding holding) {
    holding.first().lease.lose("", "the test has ended it");
  }

  private Holding hold(String lock) throws InterruptedException {
    Engine engine = ((DefaultClient) client).engine();
    return new Acquisition(
            engine,
            List.of(lock),
            Options.DEFAULTS,
            Options.DEFAULTS.toAcquireBody(),
            engine.closing)
        .acquire(engine.closing);
  }

  @Test
  void lossInterruptsTheWorkButNotTheThreadsNextTask() {
    DistributedLock brief = client.mutex(name).withMaxHold(Duration.ofSeconds(1));
    assertThrows(LockLostException.class, () -> brief.runLocked(grant -> awaitInterrupt()));
    assertFalse(Thread.interrupted());
  }

  @Test
  void lossThatRacesWithTheEndOfTheWorkLeavesNoInterrupt() throws Exception {
    for (int i = 0; i < 100; i++) {
      Holding holding = hold(name + i);
      var loser = new Thread(() -> lose(holding));
      holding.run(Execution.bind(Thread::start, loser));
      loser.join();
      assertFalse(Thread.interrupted());
    }
  }

  @Test
  void interruptOfTheApplicationSurvivesALoss() throws Exception {
    Holding holding = hold(name);
    Thread.currentThread().interrupt();
    holding.run(Execution.bind(StoppingTest::lose, holding));
    assertTrue(Thread.interrupted());
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void outerWorkStaysInterruptedOnlyIfItsOwnLockIsLost(boolean losesOuter) throws Exception {
    Holding outer = hold(name);
    Holding inner = hold(name + "/inner");
    List<Holding> lost = losesOuter ? List.of(inner, outer) : List.of(inner);
    WorkResult<Boolean> result =
        outer.run(() -> {
          inner.run(Execution.bind(all -> all.forEach(StoppingTest::lose), lost));
          return Thread.currentThread().isInterrupted();
        });
    assertEquals(losesOuter, result.value());
    assertFalse(Thread.interrupted());
  }

  @ParameterizedTest
  @ValueSource(strings = {"isActive", "ensureActive", "acquire", "leader"})
  void workThatSeesTheStopHasItsOnlyInterrupt(String check) throws Exception {
    Holding outer = hold(name);
    Holding inner = hold(name + "/inner");
    var resumed = new CompletableFuture<Void>();
    Callable<List<Boolean>> work =
        () -> {
          // An interrupt from another thread passes through the loop.
          inner.engine.loop.execute(resumed::join);
          try {
            inThread(Executors.callable(() -> inner.engine.closing.cancel(StopReason.CLOSED)))
                .get();
            switch (check) {
              case "isActive" -> assertFalse(inner.signal.isActive());
              case "ensureActive" ->
                  assertThrows(HoldfastException.class, inner.signal::ensureActive);
              case "acquire" ->
                  assertThrows(HoldfastException.class, client.mutex("other")::acquire);
              default -> assertThrows(HoldfastException.class, client.election(name)::leader);
            }
            boolean wasInterrupted = Thread.interrupted();
            assertFalse(outer.signal.isActive());
            return List.of(wasInterrupted, Thread.interrupted());
          } finally {
            resumed.complete(null);
          }
        };
    assertEquals(List.of(true, false), outer.run(() -> inner.run(work).get()).get());
    assertFalse(Thread.interrupted());
  }

  @Test
  void otherThreadsSeeTheStopOnlyAfterTheWorkIsInterrupted() throws Exception {
    Thread worker = Thread.currentThread();
    for (int i = 0; i < 10; i++) {
      Holding holding = hold(name + i);
      Queue<Boolean> seen = new ConcurrentLinkedQueue<>();
      holding.signal.onStop(reason -> seen.add(worker.isInterrupted()));
      Callable<Boolean> helper =
          () -> {
            lose(holding);
            return seen.add(!holding.signal.isActive() && worker.isInterrupted());
          };
      holding.run(() -> {
        Future<Boolean> helped = inThread(helper);
        // A blocking wait would clear the interrupt status.
        while (seen.size() < 2) {
          LockSupport.parkNanos(100_000);
        }
        return helped;
      });
      assertEquals(List.of(true, true), List.copyOf(seen));
    }
  }

  @Test
  void interruptDoesNotPreventARelease() throws Exception {
    client.mutex(name).runLocked(grant -> Thread.currentThread().interrupt());
    assertTrue(Thread.interrupted());
    assertEquals(List.of(), node.holders(name));
  }

  @Test
  void interruptedWaiterLeavesTheQueue() throws Exception {
    try (HeldLock lock = client.mutex(name).acquire()) {
      Thread waiter = Thread.currentThread();
      Future<?> interrupter =
          inThread(() -> {
            node.awaitQueue(name, 1);
            waiter.interrupt();
            return waiter;
          });
      assertThrows(InterruptedException.class, client.mutex(name)::acquire);
      interrupter.get();
      // A request that was merely abandoned would keep its position for a while.
      assertEquals(0, node.read(Names.lockPath(name)).number("queueLength"));
    }
  }

  @Test
  void heldLockReportsItsLossWithoutAnInterrupt() throws Exception {
    var reason = new CompletableFuture<HoldfastException>();
    HeldLock lock = client.mutex(name).withMaxHold(Duration.ofSeconds(1)).acquire();
    lock.onStop(reason::complete);
    lock.awaitStop();
    assertInstanceOf(LockLostException.class, reason.get());
    assertFalse(Thread.interrupted());
    assertThrows(
        LockLostException.class,
        () -> {
          try (lock) {
            lock.ensureActive();
          }
        });
    lock.close();
  }

  @Test
  void workCanCloseItsClientAndKeepsItsLockUntilItReturns() throws Exception {
    var closed =
        assertThrows(
            HoldfastException.class,
            () ->
                client
                    .mutex(name)
                    .runLocked(grant -> {
                      client.close();
                      awaitInterrupt();
                      Thread.interrupted();
                      assertEquals(List.of(grant.token()), node.holders(name));
                      throw new InterruptedException();
                    }));
    assertEquals("closed", closed.code());
    client.close();
    assertEquals(List.of(), node.holders(name));
    assertEquals(
        "closed", assertThrows(HoldfastException.class, client.mutex(name)::acquire).code());
    assertThrows(HoldfastException.class, () -> client.election(name).start(StopSignal::awaitStop));
  }

  @Test
  void closingNeverReleasesALockThatIsStillInUse() throws Exception {
    HoldfastClient impatient = settings().timeout(Duration.ofMillis(50)).build();
    HeldLock lock = impatient.mutex(name).withTtl(Duration.ofHours(1)).acquire();
    try (var log = new LogCapture()) {
      impatient.close();
      assertEquals(1, log.count("leaves lock " + name + " to expire"));
    }
    assertEquals(List.of(lock.token()), node.holders(name));
    assertThrows(LockLostException.class, lock::close);
  }

  @Test
  void closingThatGivesUpReleasesNoRunningWork() throws Exception {
    BlockingQueue<Grant> started = new LinkedBlockingQueue<>();
    var finished = new CompletableFuture<Void>();
    Work<Grant, RuntimeException> batch =
        grant -> {
          started.add(grant);
          finished.join();
        };
    Duration ttl = Duration.ofMinutes(5);
    client.election(name).withTtl(ttl).start(batch);
    client.partitionGroup(name, 1).withTtl(ttl).start(batch);
    client
        .scheduledJob(name + "/job", "@yearly")
        .withTtl(ttl)
        .withCatchUp(Duration.ofDays(400))
        .start(batch);
    List<Grant> grants = List.of(started.take(), started.take(), started.take());
    try {
      assertFalse(client.closeWithin(Duration.ofMillis(100)));
      for (Grant grant : grants) {
        assertEquals(List.of(grant.token()), node.holders(grant.lockName()));
        assertThrows(LockLostException.class, grant::ensureActive);
      }
    } finally {
      finished.complete(null);
    }
  }

  @Test
  void heldLocksCostNoThreadsAndClosingLeavesNone() throws Exception {
    List<HeldLock> locks = new ArrayList<>();
    for (int i = 0; i < 100; i++) {
      locks.add(client.mutex(name + i).withTtl(Duration.ofHours(1)).acquire());
    }
    assertTrue(clientThreads().size() < 20, clientThreads().toString());
    locks.forEach(HeldLock::close);

    var started = new CountDownLatch(2);
    client.election(name).observe(leader -> started.countDown());
    client
        .partitionGroup(name, 1)
        .start(partition -> {
          started.countDown();
          partition.awaitStop();
        });
    started.await();
    client.close();
    for (Thread thread : clientThreads()) {
      thread.join(20_000); // An idle thread of a pool that was not shut down lasts a minute.
    }
    assertEquals(List.of(), clientThreads());
  }

  @Test
  void closingEndsConnectionsThatGetNoResponse() throws Exception {
    try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      HoldfastClient stuck = settings().endpoints("localhost:" + silent.getLocalPort()).build();
      Future<Optional<Leader>> read = inThread(stuck.election(name)::leader);
      try (Socket connection = silent.accept()) {
        assertEquals('G', connection.getInputStream().read());
        stuck.close();
        assertTrue(
            new String(connection.getInputStream().readAllBytes(), UTF_8).endsWith("\r\n\r\n"));
        assertThrows(ExecutionException.class, read::get);
      }
    }
  }

  @Test
  void hungHandshakesOutlastNeitherADeadlineNorTheClient() throws Exception {
    try (var silent = new ServerSocket(0, 100, InetAddress.getLoopbackAddress());
        var stuck =
            (DefaultClient)
                settings().endpoints("https://localhost:" + silent.getLocalPort()).build()) {
      Transport transport = stuck.engine().transport;
      List<Call> calls =
          Stream.generate(() -> transport.send(Request.get("/"), Waits.FOREVER_MS))
              .limit(40)
              .toList();
      try (Socket connection = silent.accept()) {
        Call limited = transport.send(Request.get("/"), 10);
        assertEquals(
            "unreachable",
            assertThrows(HoldfastException.class, () -> limited.await(new Cancellation())).code());
        Thread.currentThread().interrupt();
        assertThrows(InterruptedException.class, () -> calls.get(39).await(new Cancellation()));
        assertFalse(calls.get(39).isInDoubt());
        assertTrue(clientThreads().size() < calls.size(), "a waiting call needs no thread");
        stuck.close();
        connection.getInputStream().readAllBytes();
      }
    }
  }

  @Test
  void interruptThatBlocksDelaysNoOtherCall() throws Exception {
    var isBlocking = new CountDownLatch(1);
    var unblocked = new CompletableFuture<Void>();
    DistributedLock brief = client.mutex(name).withMaxHold(Duration.ofSeconds(1));
    var work = new FutureTask<>(() -> brief.callLocked(grant -> unblocked.join()));
    new Thread(work) {
      @Override
      public void interrupt() {
        isBlocking.countDown();
        unblocked.join();
      }
    }.start();
    isBlocking.await();
    assertTrue(client.mutex(name + "/other").tryRunLocked(grant -> {}));
    unblocked.complete(null);
    assertThrows(ExecutionException.class, work::get);
  }

  @Test
  void fullHeapEndsNeitherTheLoopNorTheReportOfALoss() throws Exception {
    Holding holding = hold(name);
    var repaired = new CountDownLatch(1);
    holding.engine.loop.afterFailure(repaired::countDown);
    holding.engine.loop.execute(() -> {
      throw new OutOfMemoryError("simulated");
    });
    repaired.await();
    var calls = new AtomicInteger();
    holding.signal.stop.onCancel(reason -> {
      if (calls.incrementAndGet() == 1) {
        throw new OutOfMemoryError("simulated");
      }
    });
    WorkResult<Boolean> result =
        holding.run(() -> {
          lose(holding);
          return Thread.interrupted();
        });
    assertEquals(true, result.value());
    assertTrue(client.mutex(name + "/other").tryRunLocked(grant -> {}));
  }

  private static List<Thread> clientThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().startsWith("holdfast-"))
        .toList();
  }
}
