package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastClient;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

class VirtualThreadTest extends NodeFixture {
  private static final int WAITERS = 60;

  @Test
  void waitingVirtualThreadsOccupyNoPlatformThreads() throws Exception {
    List<Future<Long>> waiters = new ArrayList<>();
    try (var executor = Executors.newVirtualThreadPerTaskExecutor();
        HeldLock held = client.mutex(name).acquire()) {
      for (int count = 0; count < WAITERS; count++) {
        waiters.add(executor.submit(() -> client.mutex(name).callLocked(Grant::token)));
      }
      node.awaitQueue(name, WAITERS);
      long polling =
          Thread.getAllStackTraces().values().stream()
              .filter(VirtualThreadTest::isInAttempt)
              .count();
      assertTrue(polling < WAITERS / 4, polling + " platform threads are in an attempt");
    }
    for (Future<Long> waiter : waiters) {
      waiter.get();
    }
  }

  @Test
  void platformThreadsDoNotDependOnCarriers() throws Exception {
    assertEquals("locked\n", outputOf(StarvedProgram.class));
  }

  @Test
  void virtualThreadThatPinsTheOnlyCarrierGetsItsLock() throws Exception {
    assertEquals("true\n", outputOf(PinnedProgram.class));
  }

  private String outputOf(Class<?> main) throws Exception {
    Process program = startProgram(main);
    try {
      program.waitFor(); // The test's timeout could not interrupt a read.
      return new String(program.getInputStream().readAllBytes(), UTF_8);
    } finally {
      program.destroyForcibly();
    }
  }

  private static boolean isInAttempt(StackTraceElement[] stack) {
    return Arrays.stream(stack).anyMatch(frame -> frame.getClassName().endsWith(".Attempt"));
  }

  /** Takes a lock in a static initializer, in which a virtual thread cannot leave its carrier. */
  static final class PinnedProgram {
    private static String endpoint = "";

    private static final class Singleton {
      static final boolean HAS_RUN = migrate();
    }

    public static void main(String[] args) throws InterruptedException {
      System.setProperty("jdk.virtualThreadScheduler.parallelism", "1");
      endpoint = args[0];
      Thread.startVirtualThread(() -> System.out.println(Singleton.HAS_RUN)).join();
    }

    private static boolean migrate() {
      try (var client = HoldfastClient.builder().endpoints(endpoint).build()) {
        return client.mutex("pinned").tryRunLocked(_ -> {});
      } catch (InterruptedException e) {
        throw new IllegalStateException(e);
      }
    }
  }

  /** Takes a lock while more virtual calls than a lane admits wait for the only carrier. */
  static final class StarvedProgram {
    public static void main(String[] args) throws InterruptedException {
      System.setProperty("jdk.virtualThreadScheduler.parallelism", "1");
      var client = (DefaultClient) HoldfastClient.builder().endpoints(args[0]).build();
      var hasSent = new CountDownLatch(1);
      Thread.startVirtualThread(() -> {
        for (int count = 0; count <= Priority.ORDINARY.callsMax; count++) {
          client.engine().transport.send(Request.readiness(), Waits.FOREVER_MS);
        }
        hasSent.countDown();
        while (true) {
          Thread.onSpinWait();
        }
      });
      hasSent.await();
      client.mutex("starved").withTtl(Duration.ofMinutes(1)).runLocked(_ -> {});
      System.out.println("locked");
      Runtime.getRuntime().halt(0);
    }
  }
}
