package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.LinkedBlockingQueue;

/** Responds to each path as the test says, and to all others with {@code not_found}. */
final class FakeNode implements AutoCloseable {
  /** A request that waits until the test responds. */
  record Exchange(HttpExchange http) {
    String query() {
      return requireNonNullElse(http.getRequestURI().getQuery(), "");
    }

    Json body() throws IOException {
      return Json.parse(new String(http.getRequestBody().readAllBytes(), UTF_8));
    }

    void respond(int status, String body) throws IOException {
      try (http) {
        byte[] content = body.getBytes(UTF_8);
        http.sendResponseHeaders(status, content.length);
        http.getResponseBody().write(content);
      }
    }

    void reject(int status, String code) throws IOException {
      Json problem = new Json().put("type", "urn:holdfast:error:" + code).put("code", code);
      respond(status, problem.toString());
    }

    Exchange beginStream() throws IOException {
      http.getResponseHeaders().set("Content-Type", "text/event-stream");
      http.sendResponseHeaders(200, 0);
      return this;
    }

    void send(String id, String data) throws IOException {
      http.getResponseBody().write("id: %s\ndata: %s\n\n".formatted(id, data).getBytes(UTF_8));
      http.getResponseBody().flush();
    }
  }

  private final Map<String, HttpHandler> handlers = new ConcurrentHashMap<>();
  private final Queue<String> requestedPaths = new ConcurrentLinkedQueue<>();
  private final Map<String, String> headers = new ConcurrentHashMap<>();
  private final HttpServer server;

  FakeNode() throws IOException {
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", this::handle);
    server.start();
  }

  String url() {
    return "http://127.0.0.1:" + server.getAddress().getPort();
  }

  Settings settings() {
    return new Settings(Map.of("HOLDFAST_ENDPOINTS", url()));
  }

  /** Adds a header to all further responses. */
  void setHeader(String name, String value) {
    headers.put(name, value);
  }

  void respond(String path, String body) {
    respond(path, 200, body);
  }

  void respond(String path, int status, String body) {
    handlers.put(path, http -> new Exchange(http).respond(status, body));
  }

  void reject(String path, int status, String code) {
    handlers.put(path, http -> new Exchange(http).reject(status, code));
  }

  /** Passes the requests for a path to the test. */
  BlockingQueue<Exchange> intercept(String path) {
    BlockingQueue<Exchange> exchanges = new LinkedBlockingQueue<>();
    handlers.put(path, http -> exchanges.add(new Exchange(http)));
    return exchanges;
  }

  boolean hasReceived(String path) {
    return requestedPaths.contains(path);
  }

  long count(String path) {
    return requestedPaths.stream().filter(path::equals).count();
  }

  @Override
  public void close() {
    server.stop(0);
  }

  private void handle(HttpExchange http) throws IOException {
    String path = http.getRequestURI().getPath();
    HttpHandler handler = handlers.get(path);
    requestedPaths.add(path);
    headers.forEach(http.getResponseHeaders()::set);
    if (handler == null) {
      new Exchange(http).reject(404, "not_found");
    } else {
      handler.handle(http);
    }
  }
}
