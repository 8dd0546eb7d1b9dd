package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class DenialTest {
  private void forbid(HttpExchange exchange) throws IOException {
    try (exchange) {
      byte[] problem =
          """
          {"type": "urn:holdfast:error:forbidden", "code": "forbidden", "detail": "no permission"}
          """
              .getBytes(UTF_8);
      exchange.getResponseHeaders().set("Content-Type", "application/problem+json");
      exchange.sendResponseHeaders(403, problem.length);
      exchange.getResponseBody().write(problem);
    }
  }

  @Test
  void supplierThatSignsEachKeyAnewDoesNotHideTheDenial() throws IOException {
    var node = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    node.createContext("/", this::forbid);
    node.start();
    var signed = new AtomicInteger();
    try (var client =
        HoldfastClient.builder()
            .endpoints(List.of("127.0.0.1:" + node.getAddress().getPort()))
            .keySupplier(() -> "hf_" + signed.incrementAndGet())
            .build()) {
      var error = assertThrows(HoldfastException.class, client.mutex("a")::tryAcquire);
      assertEquals("forbidden", error.code());
    } finally {
      node.stop(0);
    }
  }
}
