package holdfast.internal;

import holdfast.DistributedLock;
import holdfast.Grant;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.HoldfastSession;
import holdfast.ScheduledJob;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;

/**
 * Runs work that a shutdown hook waits for, and obeys the commands on its stdin. Work that is told
 * to stop after {@link System#exit} has a short grace period, and no other wait has a limit.
 */
final class FailingProgram {
  static final int STATUS = 7;

  private static final Duration HOUR = Duration.ofHours(1);

  private final CompletableFuture<Grant> started = new CompletableFuture<>();
  private final CompletableFuture<String> order = new CompletableFuture<>();
  private final HoldfastClient client;
  private final String name;
  private @Nullable HoldfastSession session;
  private @Nullable Worker worker;

  private FailingProgram(String url, String name, long graceMs) {
    this.name = name;
    Settings settings = new Settings(Map.of("HOLDFAST_ENDPOINTS", url)).timeout(HOUR);
    settings.exitGraceMs = graceMs;
    client = settings.build();
  }

  public static void main(String[] args) throws InterruptedException {
    var program = new FailingProgram(args[0], args[1], Long.parseLong(args[4]));
    program.start(args[2]);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> program.close(args[3])));
    IO.println("holding " + program.started.join().lockName());
    for (String command = IO.readln(); command != null; command = IO.readln()) {
      program.obey(command);
    }
  }

  private void start(String recipe) throws InterruptedException {
    Work<Grant, RuntimeException> work = this::block;
    ScheduledJob job = client.scheduledJob(name, "@yearly").withCatchUp(Duration.ofDays(400));
    switch (recipe) {
      case "lock" -> runLocked(client.mutex(name), work);
      case "session" -> {
        session = client.openSession(HOUR);
        runLocked(session.mutex(name), work);
      }
      case "listener" -> {
        session = client.openSession(HOUR);
        Grant held = session.mutex(name).acquire();
        runLocked(session.mutex(name).withQueueListener(_ -> block(held)), work);
      }
      case "leader" -> worker = client.election(name).start(work);
      case "nested" ->
          worker = client.election(name + "/outer").start(_ -> client.mutex(name).runLocked(work));
      case "partitions" -> worker = client.partitionGroup(name, 1).start(work);
      case "run" -> worker = job.start(work);
      case "run with drain" -> worker = job.withDrain(HOUR).start(work);
      case "obedient run" -> worker = job.start(this::awaitStop);
      default -> throw new IllegalArgumentException(recipe);
    }
  }

  private static void runLocked(DistributedLock lock, Work<Grant, RuntimeException> work) {
    var _ = NodeFixture.inThread(() -> lock.withMaxWait(HOUR).tryRunLocked(work));
  }

  /** Ignores the interrupt, as work does that waits for another thread. */
  private void block(Grant grant) {
    started.complete(grant);
    if (order.join().equals("exit in the work")) {
      exit();
    }
  }

  private void awaitStop(Grant grant) throws InterruptedException {
    started.complete(grant);
    new CountDownLatch(1).await();
  }

  private void obey(String command) {
    switch (command) {
      case "exit" -> Thread.ofPlatform().name("consumer").start(FailingProgram::exit);
      case "exit in a virtual thread" -> Thread.ofVirtual().start(FailingProgram::exit);
      default -> order.complete(command);
    }
  }

  @SuppressWarnings("SystemExitOutsideMain")
  private static void exit() {
    System.exit(STATUS);
  }

  @SuppressWarnings("NullAway") // The recipe has what its hook closes.
  private void close(String hook) {
    IO.println("closing");
    switch (hook) {
      case "client" -> client.close();
      case "client within an hour" -> IO.println("released: " + client.closeWithin(HOUR));
      case "session" -> session.close();
      case "worker" -> worker.close();
      case "termination" -> {
        worker.stop();
        worker.termination().toCompletableFuture().join();
      }
      default -> throw new IllegalArgumentException(hook);
    }
    // Spring also closes the client after the workers.
    client.close();
    try {
      started.join().ensureActive();
    } catch (HoldfastException e) {
      IO.println("signal: " + e.code());
    }
  }
}
