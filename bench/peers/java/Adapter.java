import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.Revoker;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.KeeperException;

/**
 * The adapter of Curator, with its default settings. ../../reactions/subjects.ts describes the
 * input and the output.
 */
public class Adapter {
  record Command(String cell, String command, String recipe, String endpoint, String lock) {
    String path() {
      return "/" + lock.replaceFirst("/$", "");
    }
  }

  record Report(String cell, String report, String type, String code) {}

  interface Step {
    void run() throws Exception;
  }

  private static final Gson GSON = new GsonBuilder().serializeNulls().create();
  private static final long RETRY_DELAY_MS = 100;

  public static void main(String[] args) throws Exception {
    write(Map.of("recipes", List.of("withLock", "revoke"), "features", List.of("watch")));
    Map<String, CuratorFramework> clients = new HashMap<>();
    Map<String, CountDownLatch> returns = new HashMap<>();
    try (var input = new Scanner(System.in)) {
      while (input.hasNextLine()) {
        Command command = GSON.fromJson(input.nextLine(), Command.class);
        if (command.command().equals("return")) {
          returns.remove(command.cell()).countDown();
          continue;
        }
        CuratorFramework client = clients.computeIfAbsent(command.endpoint(), Adapter::connect);
        switch (command.recipe()) {
          case "watch" -> watch(client, command);
          case "revoke" -> revoke(client, command);
          default -> {
            var returned = new CountDownLatch(1);
            returns.put(command.cell(), returned);
            Thread.ofPlatform().daemon().start(() -> hold(client, command, returned));
          }
        }
      }
    }
  }

  private static CuratorFramework connect(String endpoints) {
    var client = CuratorFrameworkFactory.newClient(endpoints, new ExponentialBackoffRetry(1000, 3));
    client.start();
    return client;
  }

  private static void hold(CuratorFramework client, Command start, CountDownLatch returned) {
    var mutex = new InterProcessMutex(client, start.path());
    mutex.makeRevocable(_ -> write(new Report(start.cell(), "stopped", null, null)));
    try {
      retry(mutex::acquire);
      write(new Report(start.cell(), "started", null, null));
      returned.await();
      // The release is guaranteed: after a failure, Curator repeats it in the background.
      mutex.release();
      write(new Report(start.cell(), "settled", null, null));
    } catch (Exception e) {
      write(new Report(start.cell(), "settled", null, e.toString()));
    }
  }

  private static void revoke(CuratorFramework client, Command start) throws Exception {
    var participants = new InterProcessMutex(client, start.path()).getParticipantNodes();
    Revoker.attemptRevoke(client, participants.iterator().next());
    write(new Report(start.cell(), "settled", null, null));
  }

  private static void watch(CuratorFramework client, Command start) throws Exception {
    client.create().creatingParentsIfNeeded().forPath(start.path());
    var cache = CuratorCache.build(client, start.path());
    var listener =
        CuratorCacheListener.builder()
            .forInitialized(() -> write(new Report(start.cell(), "event", "synced", null)))
            .forCreates(_ -> write(new Report(start.cell(), "event", "granted", null)))
            .afterInitialized()
            .build();
    cache.listenable().addListener(listener);
    cache.start();
  }

  private static void retry(Step step) throws Exception {
    while (true) {
      try {
        step.run();
        return;
      } catch (KeeperException _) {
        Thread.sleep(RETRY_DELAY_MS);
      }
    }
  }

  private static void write(Object line) {
    System.out.println(GSON.toJson(line));
  }
}
