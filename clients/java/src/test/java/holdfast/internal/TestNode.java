package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;

/** A real node from this checkout, and an operator who inspects it without the client. */
final class TestNode implements AutoCloseable {
  private static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  final String url;

  private final Process process;

  TestNode(Path directory) throws Exception {
    Path cli = Path.of(System.getProperty("holdfast.root", "../.."), "build/bundled/cli/main.js");
    assertTrue(
        Files.exists(cli), "the tests start real nodes: run `npm ci && npm run build` first");
    int port;
    try (var free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      port = free.getLocalPort();
    }
    url = "http://127.0.0.1:" + port;
    Path log = directory.resolve("log");
    process =
        new ProcessBuilder(
                "node",
                cli.toString(),
                "dev",
                "--port=" + port,
                "--data=" + directory.resolve("data"))
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    until(() -> {
      assertTrue(process.isAlive(), Files.readString(log));
      return isReady();
    });
  }

  /** Waits for a condition, until the test times out. */
  static void until(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      Thread.sleep(20);
    }
  }

  Json read(String path) throws IOException, InterruptedException {
    return Json.parse(
        HTTP.send(HttpRequest.newBuilder(URI.create(url + path)).build(), BodyHandlers.ofString())
            .body());
  }

  List<Long> holders(String lock) throws IOException, InterruptedException {
    return read(Names.lockPath(lock)).objects("holders").stream()
        .map(holder -> holder.number("token"))
        .toList();
  }

  String runState(String job) throws IOException, InterruptedException {
    return read("/v1/jobs/" + Names.encode(job)).objects("runs").getFirst().text("state");
  }

  void awaitQueue(String lock, int length) throws Exception {
    until(() -> read(Names.lockPath(lock)).number("queueLength") == length);
  }

  void breakLock(Grant grant) throws IOException, InterruptedException {
    post(grant, "break", new Json());
  }

  /** Makes a call about a grant, such as {@code revoke} or {@code release}. */
  void post(Grant grant, String action, Json fields) throws IOException, InterruptedException {
    var request =
        HttpRequest.newBuilder(URI.create(url + Names.lockPath(grant.lockName()) + "/" + action))
            .header("Content-Type", "application/json")
            .POST(BodyPublishers.ofString(fields.put("token", grant.token()).toString()));
    assertEquals(200, HTTP.send(request.build(), BodyHandlers.discarding()).statusCode());
  }

  void revokeSession(String id) throws IOException, InterruptedException {
    delete("/v1/sessions/" + id + "?revoke=true");
  }

  void closeSession(String id) throws IOException, InterruptedException {
    delete("/v1/sessions/" + id);
  }

  private void delete(String path) throws IOException, InterruptedException {
    var request = HttpRequest.newBuilder(URI.create(url + path)).DELETE();
    assertEquals(204, HTTP.send(request.build(), BodyHandlers.discarding()).statusCode());
  }

  @Override
  public void close() {
    process.destroyForcibly().onExit().join();
  }

  private boolean isReady() throws InterruptedException {
    try {
      return read("/v1/locks/any").has("holders");
    } catch (IOException notListening) {
      return false;
    }
  }
}
