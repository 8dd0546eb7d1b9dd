import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.ChildData;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.Revoker;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

/**
 * The adapter of Curator, with its default settings. ../../reactions/subjects.ts describes the
 * input and the output.
 */
public class Adapter {
  record Command(
      String cell,
      String command,
      String recipe,
      String endpoint,
      String lock,
      JsonObject metadata) {
    String path() {
      return "/" + lock.replaceFirst("/$", "");
    }

    byte[] data() {
      return metadata.toString().getBytes(UTF_8);
    }
  }

  record Report(String cell, String report, String type, String code) {}

  record Change(
      String cell, String report, String type, String lock, long token, JsonElement metadata) {}

  interface Step {
    void run() throws Exception;
  }

  /** A call that has started, and obeys the further commands of its cell. */
  interface Cell {
    void obey(Command command) throws Exception;
  }

  private static final Gson GSON = new GsonBuilder().serializeNulls().create();
  private static final long RETRY_DELAY_MS = 100;

  public static void main(String[] args) throws Exception {
    var features = List.of("watch", "runInSession", "setMetadata", "view");
    write(Map.of("recipes", List.of("withLock", "revoke"), "features", features));
    Map<String, CuratorFramework> clients = new HashMap<>();
    Map<String, Cell> cells = new HashMap<>();
    try (var input = new Scanner(System.in)) {
      while (input.hasNextLine()) {
        Command command = GSON.fromJson(input.nextLine(), Command.class);
        if (!command.command().equals("start")) {
          cells.get(command.cell()).obey(command);
          continue;
        }
        CuratorFramework client = clients.computeIfAbsent(command.endpoint(), Adapter::connect);
        switch (command.recipe()) {
          case "watch" -> watch(client, command);
          case "revoke" -> revoke(client, command);
          case "runInSession" -> cells.put(command.cell(), join(client, command));
          case "view" -> cells.put(command.cell(), view(client, command));
          default -> {
            var returned = new CountDownLatch(1);
            cells.put(command.cell(), _ -> returned.countDown());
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

  /** A member is an ephemeral node in the session that the client already has. */
  private static Cell join(CuratorFramework client, Command start) throws Exception {
    client.create().withMode(CreateMode.EPHEMERAL).forPath(start.path(), start.data());
    write(new Report(start.cell(), "started", null, null));
    return command -> {
      if (command.command().equals("setMetadata")) {
        client.setData().forPath(start.path(), command.data());
        write(new Report(start.cell(), "updated", null, null));
      } else {
        client.delete().forPath(start.path());
        write(new Report(start.cell(), "settled", null, null));
      }
    };
  }

  private static Cell view(CuratorFramework client, Command start) {
    var cache = CuratorCache.build(client, start.path());
    var listener =
        CuratorCacheListener.builder()
            .forCreates(node -> writeChange(start, "added", node))
            .forChanges((_, node) -> writeChange(start, "changed", node))
            .forDeletes(node -> writeChange(start, "removed", node))
            .forInitialized(() -> write(new Report(start.cell(), "change", "synced", null)))
            .build();
    cache.listenable().addListener(listener);
    cache.start();
    write(new Report(start.cell(), "viewing", null, null));
    return _ -> {
      cache.close();
      write(new Report(start.cell(), "settled", null, null));
    };
  }

  private static void writeChange(Command start, String type, ChildData node) {
    // The cache also has the parent of the members.
    if (node.getPath().equals(start.path())) {
      return;
    }
    var data = node.getData() == null ? "" : new String(node.getData(), UTF_8);
    var metadata = JsonParser.parseString(data);
    long token = node.getStat().getCzxid();
    write(new Change(start.cell(), "change", type, node.getPath(), token, metadata));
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
