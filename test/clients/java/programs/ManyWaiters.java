import holdfast.Grant;
import holdfast.HoldfastClient;
import java.util.ArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Queues the given number of threads behind its own lock, and releases that lock when stdin ends. */
public class ManyWaiters {
  public static void main(String[] args) throws Exception {
    var threads = Executors.newCachedThreadPool();
    var waiters = new ArrayList<Future<Long>>();
    try (var client = HoldfastClient.create()) {
      try (var held = client.mutex("hot").acquire()) {
        for (int i = 0; i < Integer.parseInt(args[0]); i++) {
          waiters.add(threads.submit(() -> client.mutex("hot").callLocked(Grant::token)));
        }
        System.in.read();
      }
      for (Future<Long> waiter : waiters) {
        waiter.get();
      }
      System.out.println("served " + waiters.size() + " waiters");
    } finally {
      threads.shutdown();
    }
  }
}
