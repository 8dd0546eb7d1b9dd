import holdfast.DistributedLock;
import holdfast.HoldfastClient;
import holdfast.HoldfastSession;
import holdfast.StopSignal;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/**
 * The Java program of the table of endings. ../README.md describes its arguments, files and events.
 */
record Ending(
    String ending,
    String holder,
    String kindOfWork,
    String name,
    HoldfastClient client,
    HoldfastSession session) {
  private static final Duration TTL = Duration.ofSeconds(10);
  private static final RuntimeException FAILURE =
      new IllegalStateException(System.getenv("FAILURE"));
  private static final CountDownLatch STOPPED = new CountDownLatch(1);

  static void main(String[] args) throws InterruptedException {
    try (var client = HoldfastClient.create();
        var session = args[1].equals("session") ? client.openSession(TTL) : null) {
      new Ending(args[0], args[1], args[2], args[3], client, session).serve();
    }
    record("closed");
  }

  private void serve() throws InterruptedException {
    switch (ending) {
      case "signal" -> Runtime.getRuntime().addShutdownHook(new Thread(this::closeAndRecord));
      // A close that System.exit has limited has no result, so the program cannot record one.
      case "exit", "other-exit" -> Runtime.getRuntime().addShutdownHook(new Thread(client::close));
      case "triggered-handler" ->
          Thread.setDefaultUncaughtExceptionHandler((_, error) -> {
            error.printStackTrace();
            closeAndRecord();
            System.exit(1);
          });
      default -> {}
    }
    start();
    waitUntil(() -> exists("end"));
    switch (ending) {
      case "return" -> {}
      case "error" -> throw FAILURE;
      case "handled-error" -> {
        FAILURE.printStackTrace();
        record(client.closeWithin(Duration.ofSeconds(15)) ? "closed" : "incomplete");
        System.exit(1);
      }
      case "other-exit" ->
          client.mutex("other-" + ProcessHandle.current().pid()).runLocked(_ -> System.exit(3));
      default -> STOPPED.await();
    }
  }

  private void start() {
    switch (holder) {
      case "leader" -> client.election(name).withTtl(TTL).start(this::work);
      case "member" ->
          client.reopeningSession().withTtl(TTL).withMember(name).start(this::work);
      case "schedule" ->
          client
              .scheduledJob(name, "@every 1h")
              .withTtl(TTL)
              .withCatchUp(Duration.ofHours(1))
              .start(this::work);
      case "partitions" -> client.partitionGroup(name, 1).withTtl(TTL).start(this::work);
      case "session" -> holdInThread(session.mutex(name));
      default -> holdInThread(client.mutex(name).withTtl(TTL));
    }
  }

  private void holdInThread(DistributedLock lock) {
    Thread.ofPlatform()
        .daemon()
        .start(
            new FutureTask<>(() -> {
              lock.runLocked(this::work);
              return null;
            }));
  }

  private void work(StopSignal signal) {
    if (ending.equals("installed-handler")) {
      Runtime.getRuntime().addShutdownHook(new Thread(this::closeAndRecord));
    }
    record("started");
    waitUntil(() -> exists("end"));
    switch (ending) {
      case "exit" -> System.exit(3);
      case "triggered-handler" ->
          Thread.ofPlatform()
              .start(() -> {
                throw FAILURE;
              });
      case "close" -> {
        closeInnermost();
        STOPPED.countDown();
      }
      default -> {}
    }
    if (kindOfWork.equals("obeys")) {
      waitUntil(() -> exists("unblock") || !signal.isActive());
      if (!signal.isActive()) {
        record("stopping");
      }
    }
    waitUntil(() -> exists("unblock"));
    record("returned");
  }

  private void closeInnermost() {
    if (session == null) {
      client.close();
    } else {
      session.close();
    }
  }

  private void closeAndRecord() {
    closeInnermost();
    record("closed");
  }

  /** Ignores interrupts, as a JDBC call does. */
  private static void waitUntil(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      Thread.interrupted();
      LockSupport.parkNanos(Duration.ofMillis(50).toNanos());
    }
  }

  private static boolean exists(String file) {
    return Files.exists(Path.of(file));
  }

  private static void record(String event) {
    try {
      Files.writeString(Path.of("events"), event + "\n", StandardOpenOption.APPEND);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
