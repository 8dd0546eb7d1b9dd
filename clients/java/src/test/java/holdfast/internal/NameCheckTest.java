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
import holdfast.Worker;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** The client is behind a gateway that encodes the {@code %2F} of a slash again. */
class NameCheckTest extends NodeFixture {
  private final HttpClient upstream =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private HttpServer gateway;
  private volatile boolean changesPaths;

  @BeforeEach
  void resetGateway() {
    changesPaths = true;
  }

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
      // This gateway cannot stream, so an observer has to read the lock repeatedly.
      if (List.of("/v1/events", "/v1/notices").contains(exchange.getRequestURI().getPath())) {
        return;
      }
      String path = exchange.getRequestURI().toString();
      if (changesPaths) {
        path = path.replace("%2F", "%252F");
      }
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
  void establishedPartitionWorkerOutlastsAMismatch() throws Exception {
    var incident = new Incident();
    var group = client.partitionGroup(name, 1).withErrorHandler(incident::onError);
    incident.assertRecovery(
        group.start(partition -> {
          incident.onWork();
          awaitInterrupt();
        }));
    assertEquals(List.of(), node.holders(otherName() + "/partitions/0"));
  }

  @Test
  void establishedCandidateOutlastsAMismatch() throws Exception {
    var incident = new Incident();
    var election =
        client.election(name).withTtl(Duration.ofSeconds(2)).withErrorHandler(incident::onError);
    incident.assertRecovery(
        election.start(term -> {
          incident.onWork();
          awaitInterrupt();
        }));
  }

  @Test
  void establishedObserverOutlastsAMismatch() throws Exception {
    var incident = new Incident();
    var election = client.election(name).withErrorHandler(incident::onError);
    Worker observer = election.observe(leader -> incident.onWork());
    incident.reported.get();
    try (var held = client.mutex(name).acquire()) {
      incident.assertRecovery(observer);
    }
  }

  /** Changes the paths from a worker's first work until it reports a mismatch. */
  private final class Incident {
    final CompletableFuture<Void> reported = new CompletableFuture<>();
    private final CompletableFuture<Void> resumed = new CompletableFuture<>();

    Incident() {
      changesPaths = false;
    }

    synchronized void onWork() {
      if (reported.isDone()) {
        resumed.complete(null);
      } else {
        changesPaths = true;
      }
    }

    synchronized void onError(HoldfastException error) {
      if (error.code().equals("bad_answer")) {
        changesPaths = false;
        reported.complete(null);
      }
    }

    void assertRecovery(Worker worker) throws Exception {
      try (worker) {
        CompletableFuture.anyOf(resumed, worker.termination().toCompletableFuture()).get();
        assertTrue(worker.isRunning());
      }
    }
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
