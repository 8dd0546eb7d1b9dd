import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.*;
import holdfast.testing.StubLock;
import holdfast.testing.StubSession;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.*;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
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

  /** Releases one lock, and loses another at its maximum hold time. */
  static void printMetrics() throws InterruptedException {
    var registry = new SimpleMeterRegistry();
    try (var client = instrumentedClient(registry)) {
      client.mutex("orders/1").runLocked(grant -> {});
      var brief = client.mutex("orders:2").withMaxHold(Duration.ofSeconds(1));
      assertThrows(LockLostException.class, () -> brief.runLocked(Grant::awaitStop));
      System.out.println("reachable: " + client.isReachable());
    }
    System.out.printf(
        "%d waits, %d holds, %.0f loss%n",
        registry.timer("holdfast.lock.wait.duration", "category", "orders").count(),
        registry.timer("holdfast.lock.hold.duration", "category", "orders").count(),
        registry.counter("holdfast.lock.losses", "category", "orders", "ended_by", "max_hold").count());
  }

  public static void main(String[] args) throws Exception {
    if (args.length > 0) {
      run();
    }
    new Guide().lostLockStopsTheWork();
    new Guide().lostSessionStopsTheMember();
    printMetrics();
    try (var client = HoldfastClient.create()) {
      HeldLock prices = client.mutex("imports/prices").acquire();
      watchImports(client);
      importAll(client, List.of("a.csv"));
      index(client, "10.0.0.7");
      try (var other = client.mutex("indexers/10.0.0.8").withMetadata(Map.of("zone", "b")).acquire()) {
        printIndexers(client);
      }
      campaign(client, "10.0.0.7");
      followWorkers(client);
      join(client, "a", "10.0.0.7");
      startJobs(client);
      // THE SCHEDULE
      System.in.readAllBytes();
      prices.close();
    }
  }
}
