package holdfast.internal;

import holdfast.Grant;
import holdfast.HoldfastClient;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** Calls {@link System#exit} in work that a shutdown hook waits for. It prints the work's lock. */
final class ExitingProgram {
  static final int STATUS = 7;

  private static final CompletableFuture<Void> HAS_HOOK = new CompletableFuture<>();
  private static final CompletableFuture<Void> IS_EXITING = new CompletableFuture<>();

  private ExitingProgram() {}

  public static void main(String[] args) throws InterruptedException {
    // No wait may end merely because the timeout has passed.
    HoldfastClient client =
        HoldfastClient.builder().endpoints(args[0]).timeout(Duration.ofHours(1)).build();
    String name = args[1];
    String recipe = args[2];
    String hook = args[3];
    Work<Grant, RuntimeException> work = grant -> exit(grant, args[4]);
    if (recipe.equals("lock")) {
      addHook(client::close);
      client.mutex(name).runLocked(work);
    }
    Worker worker =
        switch (recipe) {
          case "schedule" ->
              client.scheduledJob(name, "@yearly").withCatchUp(Duration.ofDays(400)).start(work);
          case "partitions" -> client.partitionGroup(name, 1).start(work);
          default -> client.election(name).start(work);
        };
    switch (hook) {
      case "client" -> addHook(client::close);
      case "worker" -> addHook(worker::close);
      default ->
          addHook(() -> {
            worker.stop();
            worker.termination().toCompletableFuture().join();
          });
    }
  }

  private static void addHook(Runnable close) {
    Runnable hook =
        () -> {
          IS_EXITING.complete(null);
          close.run();
        };
    Runtime.getRuntime().addShutdownHook(new Thread(hook));
    HAS_HOOK.complete(null);
  }

  /** Exits first, or during an exit that another thread has begun. */
  @SuppressWarnings("SystemExitOutsideMain")
  private static void exit(Grant grant, String moment) {
    System.out.println(grant.lockName());
    HAS_HOOK.join();
    if (moment.equals("during")) {
      new Thread(() -> System.exit(STATUS)).start();
      IS_EXITING.join();
    }
    System.exit(STATUS);
  }
}
