package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class RegistryTest {
  private final Registry<Integer> registry = new Registry<>();

  @Test
  void eachValueIsTakenOnceAndInOrder() {
    registry.add(1).close();
    var second = registry.add(2);
    var third = registry.add(3);
    registry.add(4);
    assertEquals(2, registry.first());
    assertEquals(2, registry.takeFirst());
    assertNull(second.take());
    assertEquals(3, third.take());
    assertEquals(4, registry.takeFirst());
    assertNull(registry.takeFirst());
    assertNull(registry.first());
  }

  @Test
  void sweepsDropTheEmptyEntriesAndKeepTheOthers() {
    List<Integer> kept = new ArrayList<>();
    for (int value = 0; value < 10_000; value++) {
      var entry = registry.add(value);
      if (value % 100 == 0) {
        kept.add(value);
      } else {
        entry.close();
      }
    }
    assertEquals(kept, registry.values());
    assertTrue(registry.entryCount() < 3 * kept.size(), registry.entryCount() + " entries");
  }
}
