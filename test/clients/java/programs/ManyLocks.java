import holdfast.HeldLock;
import holdfast.HoldfastClient;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;

/** Holds many locks until stdin ends, while all threads of the common pool are blocked. */
public class ManyLocks {
  public static void main(String[] args) throws Exception {
    for (int i = 0; i < 100; i++) {
      ForkJoinPool.commonPool().execute(new Semaphore(0)::acquireUninterruptibly);
    }
    try (var client = HoldfastClient.create()) {
      List<HeldLock> locks = new ArrayList<>();
      for (int i = 0; i < 2000; i++) {
        locks.add(client.mutex("many/" + i).acquire());
      }
      System.out.println("holding " + locks.size() + " locks");
      System.in.readAllBytes();

      System.gc();
      var threads = ManagementFactory.getThreadMXBean();
      long heapMiB = ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed() >> 20;
      System.out.printf(
          "%d MiB of heap, %d threads, at most %d%n",
          heapMiB, threads.getThreadCount(), threads.getPeakThreadCount());

      locks.forEach(HeldLock::close); // This throws if the client or the cluster has ended a lock.
      boolean isSaturated = ForkJoinPool.commonPool().hasQueuedSubmissions();
      System.out.printf(
          "released %d locks; the common pool is still saturated: %s%n", locks.size(), isSaturated);
    }
    var names = Thread.getAllStackTraces().keySet().stream().map(Thread::getName);
    System.out.println(
        "threads left: " + names.filter(name -> name.startsWith("holdfast")).count());
  }
}
