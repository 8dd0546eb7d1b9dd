import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.*;
import holdfast.testing.StubLock;
import java.time.*;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

/** Calls the methods of the guide, which the test inserts. Its workers run until stdin ends. With an argument, it crashes. */
public class Guide {
  // THE GUIDE'S CODE

  static void importFiles(Grant grant) {
    grant.ensureActive();
  }

  static void serve(HoldfastClient client) throws InterruptedException {
    var started = new CountDownLatch(1);
    client.election("blocked").start(leadership -> {
      started.countDown();
      new CompletableFuture<Void>().join();
    });
    started.await();
    throw new IllegalStateException("the service has crashed");
  }

  static class Tasks {
    static void report(ScheduledRun run) {
      System.out.println("writing the report for " + run.plannedAt());
    }
  }

  public static void main(String[] args) throws Exception {
    if (args.length > 0) {
      run();
    }
    new Guide().lostLockStopsTheWork();
    try (var client = HoldfastClient.create()) {
      importAll(client, List.of("a.csv"));
      index(client, "10.0.0.7");
      try (var other = client.mutex("indexers/10.0.0.8").withMetadata(Map.of("zone", "b")).acquire()) {
        printIndexers(client);
      }
      campaign(client, "10.0.0.7");
      startJobs(client);
      // THE SCHEDULE
      System.in.readAllBytes();
    }
  }
}
