import holdfast.HoldfastClient;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Holds locks in virtual threads, one of which occupies the only carrier for more than a TTL. */
public class VirtualThreads {
  private static final int CALLERS = 500;
  private static final Duration TTL = Duration.ofSeconds(15);

  public static void main(String[] args) throws Exception {
    var allHolding = new CyclicBarrier(CALLERS, VirtualThreads::compute);
    try (var client = HoldfastClient.create();
        var executor = Executors.newVirtualThreadPerTaskExecutor()) {
      List<Future<Integer>> callers = new ArrayList<>();
      for (int i = 0; i < CALLERS; i++) {
        var mutex = client.mutex("virtual/" + i).withTtl(TTL);
        callers.add(executor.submit(() -> mutex.callLocked(grant -> allHolding.await())));
      }
      for (Future<Integer> caller : callers) {
        caller.get();
      }
      System.out.println(callers.size() + " callers kept their locks");
    }
  }

  private static void compute() {
    Instant end = Instant.now().plus(TTL).plusSeconds(2);
    while (Instant.now().isBefore(end)) {
      Thread.onSpinWait();
    }
  }
}
