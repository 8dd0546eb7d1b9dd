package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import java.io.IOException;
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
}
