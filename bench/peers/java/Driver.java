import com.google.gson.Gson;
import holdfast.HoldfastClient;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** Runs callers that share one client. ../driver-process.ts describes the input and the output. */
public class Driver {
  record Load(
      int callers,
      String prefix,
      boolean isContended,
      double seconds,
      int locksPerCaller,
      double startAtMs,
      double pairsPerSecond) {}

  /** The times of a load, as values of {@link System#nanoTime}. */
  record Schedule(Load load, long start) {
    static Schedule of(Load load) {
      if (load.startAtMs() == 0) {
        return new Schedule(load, System.nanoTime());
      }
      var startAt = Instant.EPOCH.plusNanos((long) (load.startAtMs() * 1e6));
      long delay = Instant.now().until(startAt).toNanos();
      return new Schedule(load, System.nanoTime() + delay);
    }

    long end() {
      return start + (long) (load.seconds() * 1e9);
    }

    long dueTime(int caller, int turn) {
      if (load.pairsPerSecond() == 0) {
        return Math.max(start, System.nanoTime());
      }
      return start + (long) ((turn * load.callers() + caller) * 1e9 / load.pairsPerSecond());
    }
  }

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
    // The tracker would move the client away from the given servers.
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
    var schedule = Schedule.of(load);
    List<Future<List<Double>>> callers = new ArrayList<>();
    for (int i = 0; i < load.callers(); i++) {
      String name = load.prefix() + (load.isContended() ? "/one" : "/client-" + i);
      List<Mutex> mutexes = mutexesOf(library, name, load.locksPerCaller());
      int caller = i;
      callers.add(CALLERS.submit(() -> repeat(mutexes, schedule, caller)));
    }
    List<Double> latenciesMs = new ArrayList<>();
    for (var caller : callers) {
      latenciesMs.addAll(caller.get());
    }
    double seconds = (System.nanoTime() - schedule.start()) / 1e9;
    return new Result(seconds, cpuMicros() - cpuBefore, latenciesMs);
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
  private static List<Double> repeat(List<Mutex> mutexes, Schedule schedule, int caller)
      throws Exception {
    List<Double> latenciesMs = new ArrayList<>();
    for (int turn = 0; ; turn++) {
      long due = schedule.dueTime(caller, turn);
      if (turn > 0 && due >= schedule.end()) {
        return latenciesMs;
      }
      while (System.nanoTime() < due) {
        LockSupport.parkNanos(due - System.nanoTime());
      }
      List<AutoCloseable> held = new ArrayList<>();
      for (Mutex mutex : mutexes) {
        held.add(mutex.acquire());
      }
      for (AutoCloseable lock : held) {
        lock.close();
      }
      double meanMs = (System.nanoTime() - due) / 1e6 / held.size();
      latenciesMs.addAll(Collections.nCopies(held.size(), meanMs));
    }
  }

  private static long cpuMicros() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1000;
  }
}
