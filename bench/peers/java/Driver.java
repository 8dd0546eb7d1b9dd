import com.google.gson.Gson;
import holdfast.HoldfastClient;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;

/**
 * Runs closed-loop callers that share one client. ../driver-process.ts describes the input and the
 * output.
 */
public class Driver {
  record Load(int callers, String prefix, boolean isContended, double seconds) {}

  record Result(double seconds, long cpuMicros, List<Double> latenciesMs) {}

  /** Acquires and releases one lock. */
  interface Pair {
    void run() throws Exception;
  }

  private static final ExecutorService CALLERS = Executors.newCachedThreadPool();

  public static void main(String[] args) throws Exception {
    String addresses = String.join(",", List.of(args).subList(1, args.length));
    Function<String, Pair> library =
        args[0].equals("curator") ? connectCurator(addresses) : connectHoldfast(addresses);
    var gson = new Gson();
    try (var input = new Scanner(System.in)) {
      while (input.hasNextLine()) {
        System.out.println(gson.toJson(run(library, gson.fromJson(input.nextLine(), Load.class))));
      }
    } finally {
      CALLERS.shutdownNow();
    }
  }

  private static Function<String, Pair> connectHoldfast(String addresses) {
    var client = HoldfastClient.builder().endpoints(addresses).build();
    return name -> {
      var mutex = client.mutex(name);
      return () -> mutex.acquire().close();
    };
  }

  private static Function<String, Pair> connectCurator(String addresses) {
    // The tracker would move the client away from the given server.
    var client =
        CuratorFrameworkFactory.builder()
            .connectString(addresses)
            .ensembleTracker(false)
            .retryPolicy(new ExponentialBackoffRetry(1000, 3))
            .build();
    client.start();
    return name -> {
      var mutex = new InterProcessMutex(client, "/" + name);
      return () -> {
        mutex.acquire();
        mutex.release();
      };
    };
  }

  private static Result run(Function<String, Pair> library, Load load) throws Exception {
    long cpuBefore = cpuMicros();
    long began = System.nanoTime();
    long end = began + (long) (load.seconds() * 1e9);
    List<Future<List<Double>>> callers = new ArrayList<>();
    for (int i = 0; i < load.callers(); i++) {
      Pair pair = library.apply(load.prefix() + (load.isContended() ? "/one" : "/client-" + i));
      callers.add(CALLERS.submit(() -> repeat(pair, end)));
    }
    List<Double> latenciesMs = new ArrayList<>();
    for (var caller : callers) {
      latenciesMs.addAll(caller.get());
    }
    return new Result((System.nanoTime() - began) / 1e9, cpuMicros() - cpuBefore, latenciesMs);
  }

  private static List<Double> repeat(Pair pair, long end) throws Exception {
    List<Double> latenciesMs = new ArrayList<>();
    do {
      long began = System.nanoTime();
      pair.run();
      latenciesMs.add((System.nanoTime() - began) / 1e6);
    } while (System.nanoTime() < end);
    return latenciesMs;
  }

  private static long cpuMicros() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1000;
  }
}
