package holdfast.internal;

import holdfast.HoldfastClient;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Gives a test class a node, and each of its tests a client and a unique name. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class NodeFixture {
  TestNode node;
  HoldfastClient client;
  String name;

  @BeforeAll
  void startNode(@TempDir Path directory) throws Exception {
    node = new TestNode(directory);
  }

  @BeforeEach
  void createClient() {
    client = settings().build();
    name = "tests/a b+é/" + UUID.randomUUID();
  }

  @AfterEach
  void closeClient() {
    client.close();
  }

  @AfterAll
  void stopNode() {
    node.close();
  }

  Settings settings() {
    return new Settings(Map.of("HOLDFAST_ENDPOINTS", node.url));
  }

  /** Starts a JVM whose first argument is the node's URL, and whose output includes its stderr. */
  Process startProgram(Class<?> main, String... arguments) throws IOException {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    String classPath = System.getProperty("java.class.path");
    var builder =
        new ProcessBuilder(
            java, "-XX:TieredStopAtLevel=1", "-cp", classPath, main.getName(), node.url);
    builder.command().addAll(List.of(arguments));
    return builder.redirectErrorStream(true).start();
  }

  static <T> Future<T> inThread(Callable<T> task) {
    var future = new FutureTask<>(task);
    new Thread(future).start();
    return future;
  }

  /** Waits for an interrupt, and leaves it pending. */
  static void awaitInterrupt() {
    while (!Thread.currentThread().isInterrupted()) {
      LockSupport.park();
    }
  }
}
