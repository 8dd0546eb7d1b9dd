import com.google.gson.Gson;
import holdfast.HoldfastClient;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;

/**
 * Runs closed-loop callers that share one client. ../driver-process.ts describes the input and the
 * output.
 */
public class Driver {
  record Load(int callers, String prefix, boolean isContended, double seconds, int locksPerCaller) {}

  record Result(double seconds, long cpuMicros, List<Double> latenciesMs) {}

  /** Acquires a lock. Closing the result releases it. */
  interface Mutex {
    AutoCloseable acquire() throws Exception;
  }

  interface Library {
    /** The TTL applies only to a lock without a session. */
    Mutex mutex(String name, Duration ttl);
  }

  private static final ExecutorService CALLERS = Executors.newCachedThreadPool();

  public static void main(String[] args) throws Exception {
    String addresses = String.join(",", List.of(args).subList(1, args.length));
    Library library =
        switch (args[0]) {
          case "curator" -> connectCurator(addresses);
          case "holdfast-session" -> connectHoldfastSession(addresses);
          default -> connectHoldfast(addresses);
        };
    var gson = new Gson();
    try (var input = new Scanner(System.in)) {
      while (input.hasNextLine()) {
        System.out.println(gson.toJson(run(library, gson.fromJson(input.nextLine(), Load.class))));
      }
    } finally {
      CALLERS.shutdownNow();
    }
  }

  private static Library connectHoldfast(String addresses) {
    var client = HoldfastClient.builder().endpoints(addresses).build();
    return (name, ttl) -> client.mutex(name).withTtl(ttl)::acquire;
  }

  private static Library connectHoldfastSession(String addresses) throws InterruptedException {
    var session = HoldfastClient.builder().endpoints(addresses).build().openSession();
    return (name, ttl) -> session.mutex(name)::acquire;
  }

  private static Library connectCurator(String addresses) {
    // The tracker would move the client away from the given server.
    var client =
        CuratorFrameworkFactory.builder()
            .connectString(addresses)
            .ensembleTracker(false)
            .retryPolicy(new ExponentialBackoffRetry(1000, 3))
            .build();
    client.start();
    return (name, ttl) -> {
      var mutex = new InterProcessMutex(client, "/" + name);
      return () -> {
        mutex.acquire();
        return mutex::release;
      };
    };
  }

  private static Result run(Library library, Load load) throws Exception {
    long cpuBefore = cpuMicros();
    long began = System.nanoTime();
    long end = began + (long) (load.seconds() * 1e9);
    List<Future<List<Double>>> callers = new ArrayList<>();
    for (int i = 0; i < load.callers(); i++) {
      String name = load.prefix() + (load.isContended() ? "/one" : "/client-" + i);
      List<Mutex> mutexes = mutexesOf(library, name, load.locksPerCaller());
      callers.add(CALLERS.submit(() -> repeat(mutexes, end)));
    }
    List<Double> latenciesMs = new ArrayList<>();
    for (var caller : callers) {
      latenciesMs.addAll(caller.get());
    }
    return new Result((System.nanoTime() - began) / 1e9, cpuMicros() - cpuBefore, latenciesMs);
  }

  private static List<Mutex> mutexesOf(Library library, String name, int count) {
    if (count == 0) {
      return List.of(library.mutex(name, Duration.ofSeconds(30)));
    }
    return IntStream.range(0, count)
        .mapToObj(n -> library.mutex(name + "-" + n, Duration.ofMinutes(10)))
        .toList();
  }

  /** In each turn, acquires the locks one by one, and then releases them. */
  private static List<Double> repeat(List<Mutex> mutexes, long end) throws Exception {
    List<Double> latenciesMs = new ArrayList<>();
    do {
      long began = System.nanoTime();
      List<AutoCloseable> held = new ArrayList<>();
      for (Mutex mutex : mutexes) {
        held.add(mutex.acquire());
      }
      for (AutoCloseable lock : held) {
        lock.close();
      }
      double meanMs = (System.nanoTime() - began) / 1e6 / held.size();
      latenciesMs.addAll(Collections.nCopies(held.size(), meanMs));
    } while (System.nanoTime() < end);
    return latenciesMs;
  }

  private static long cpuMicros() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1000;
  }
}
