package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.Leader;
import holdfast.Worker;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class DenialTest {
  @Test
  void supplierThatSignsEachKeyAnewDoesNotHideTheDenial() throws IOException {
    var signed = new AtomicInteger();
    try (var node = new FakeNode();
        var client = node.settings().keySupplier(() -> "hf_" + signed.incrementAndGet()).build()) {
      node.reject("/v1/locks/a/acquire", 403, "forbidden");
      var error = assertThrows(HoldfastException.class, client.mutex("a")::tryAcquire);
      assertEquals("forbidden", error.code());
    }
  }

  @Test
  void invalidKeyEndsAnObserver() throws IOException {
    try (var node = new FakeNode();
        var client = node.settings().key("hf_1").build()) {
      node.reject("/v1/locks/a", 401, "unauthenticated");
      Worker observer = client.election("a").observe(_ -> {});
      assertEquals(
          "unauthenticated", assertThrows(HoldfastException.class, observer::await).code());
    }
  }

  @Test
  void observerWaitsForAValidKeyFromASupplier() throws Exception {
    try (var node = new FakeNode();
        var client = node.settings().keySupplier(() -> "hf_1").build()) {
      node.reject("/v1/locks/a", 401, "unauthenticated");
      var leader = new CompletableFuture<Optional<Leader>>();
      client
          .election("a")
          .withErrorHandler(_ -> node.respond("/v1/locks/a", "{holders: []}"))
          .observe(leader::complete);
      assertEquals(Optional.empty(), leader.get());
    }
  }
}
