package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Work;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** The client is behind a gateway that encodes the {@code %2F} of a slash again. */
class NameCheckTest extends NodeFixture {
  private final HttpClient upstream =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private HttpServer gateway;

  @BeforeAll
  void startGateway() throws IOException {
    gateway = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    gateway.createContext("/", this::forward);
    gateway.start();
  }

  @AfterAll
  void stopGateway() {
    gateway.stop(0);
  }

  @Override
  Settings settings() {
    return super.settings().endpoints(List.of("127.0.0.1:" + gateway.getAddress().getPort()));
  }

  private void forward(HttpExchange exchange) throws IOException {
    try (exchange) {
      String path = exchange.getRequestURI().toString().replace("%2F", "%252F");
      var request =
          HttpRequest.newBuilder(URI.create(node.url + path))
              .header("Content-Type", "application/json")
              .method(
                  exchange.getRequestMethod(),
                  BodyPublishers.ofByteArray(exchange.getRequestBody().readAllBytes()));
      var response = upstream.sendAsync(request.build(), BodyHandlers.ofByteArray()).join();
      exchange.sendResponseHeaders(
          response.statusCode(), response.body().length == 0 ? -1 : response.body().length);
      exchange.getResponseBody().write(response.body());
    }
  }

  private String otherName() {
    return name.replace("/", "%2F");
  }

  private void assertMismatch(Executable call) {
    var error = assertThrows(HoldfastException.class, call);
    assertEquals("bad_answer", error.code());
    for (String part : List.of(name, otherName(), "gateway")) {
      assertTrue(error.getMessage().contains(part), error.getMessage());
    }
  }

  @Test
  void grantOfAnotherLockIsGivenBack() throws Exception {
    Work<Grant, RuntimeException> work = grant -> fail("the work has started");
    assertMismatch(() -> client.mutex(name).runLocked(work));
    assertMismatch(() -> client.job(name).runOnce("only", work));
    client.close();
    assertEquals(List.of(), node.holders(otherName()));
  }

  @Test
  void waiterLeavesTheQueueOfAnotherLock() throws Exception {
    try (var direct = super.settings().build();
        var held = direct.mutex(otherName()).acquire()) {
      assertMismatch(client.mutex(name)::acquire);
      client.close();
      assertEquals(0, node.read(Names.lockPath(otherName())).number("queueLength"));
    }
  }

  @Test
  void workersEndWithoutAnyWork() throws Exception {
    Queue<Object> calls = new ConcurrentLinkedQueue<>();
    assertMismatch(client.election(name).start(calls::add)::await);
    assertMismatch(client.election(name).observe(calls::add)::await);
    assertMismatch(client.scheduledJob(name, "@daily").start(calls::add)::await);
    assertMismatch(client.partitionGroup(name, 1).start(calls::add)::await);
    assertEquals(List.of(), List.copyOf(calls));
    assertEquals(List.of(), node.holders(otherName() + "/partitions/0"));
  }

  @Test
  void unchangedOrMissingNameIsAccepted() throws Exception {
    for (String unusual :
        List.of("100%", "a%2Fb", " a+b ", "e\u0301", "замок🔒", "a;b?c#d", "007", "null")) {
      assertEquals(unusual, client.mutex(unusual).callLocked(Grant::lockName));
    }
    assertNull(Request.get("/").about("group", name).checkName(new Json()));
  }
}
