package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Responds to each path as the test says, and to all others with {@code not_found}. */
final class FakeNode implements AutoCloseable {
  private record Reply(int status, String body) {}

  private final Map<String, Reply> replies = new ConcurrentHashMap<>();
  private final Set<String> requestedPaths = ConcurrentHashMap.newKeySet();
  private final HttpServer server;

  FakeNode() throws IOException {
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", this::handle);
    server.start();
  }

  Settings settings() {
    return new Settings(Map.of("HOLDFAST_ENDPOINTS", "127.0.0.1:" + server.getAddress().getPort()));
  }

  void respond(String path, String body) {
    replies.put(path, new Reply(200, body));
  }

  void reject(String path, int status, String code) {
    replies.put(path, problem(status, code));
  }

  boolean hasReceived(String path) {
    return requestedPaths.contains(path);
  }

  @Override
  public void close() {
    server.stop(0);
  }

  private static Reply problem(int status, String code) {
    Json problem = new Json().put("type", "urn:holdfast:error:" + code).put("code", code);
    return new Reply(status, problem.toString());
  }

  private void handle(HttpExchange exchange) throws IOException {
    try (exchange) {
      String path = exchange.getRequestURI().getPath();
      requestedPaths.add(path);
      Reply reply = replies.getOrDefault(path, problem(404, "not_found"));
      byte[] body = reply.body().getBytes(UTF_8);
      exchange.sendResponseHeaders(reply.status(), body.length);
      exchange.getResponseBody().write(body);
    }
  }
}
