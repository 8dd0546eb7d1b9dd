package holdfast.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.LockLostException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class StubTest {
  private final List<String> reasons = new ArrayList<>();

  @Test
  void lossReachesEarlyAndLateCallbacksAndTheFirstClose() {
    var partition = new StubPartition("orders", 7, "3");
    partition.onStop(reason -> reasons.add(reason.code()));
    partition.lose();
    partition.onStop(reason -> reasons.add(reason.code()));
    assertThrows(LockLostException.class, partition::close);
    partition.close();
    assertEquals(List.of("lock_lost", "lock_lost"), reasons);
  }

  @Test
  void metadataIsCheckedAndCanChangeUntilTheLockEnds() {
    var lock = new StubLock("import", 7);
    assertThrows(IllegalArgumentException.class, () -> lock.setMetadata(Map.of("a", new Object())));
    assertThrows(
        IllegalArgumentException.class, () -> lock.setMetadata(Map.of("a", "x".repeat(4096))));
    lock.stop();
    lock.setMetadata(Map.of("state", "draining"));
    lock.close();
    assertEquals(
        "released", assertThrows(HoldfastException.class, () -> lock.setMetadata(Map.of())).code());
    assertEquals(Map.of("state", "draining"), lock.metadata());
  }

  @Test
  void leadershipKeepsItsValueAndRejectsAnotherAfterALoss() {
    var term = new StubLeadership("primary", 7);
    term.proclaim("a");
    term.setMetadata(Map.of("state", "ready"));
    assertThrows(IllegalArgumentException.class, () -> term.proclaim("x".repeat(4096)));
    term.lose();
    assertThrows(LockLostException.class, () -> term.proclaim("b"));
    assertEquals(Map.of("value", "a", "state", "ready"), term.metadata());
    assertEquals(List.of("a"), term.proclaimedValues());
  }

  @Test
  void releaseEndsTheWorkWithoutACallback() {
    var lock = new StubLock("import", 7);
    lock.onStop(reason -> reasons.add(reason.code()));
    lock.close();
    assertFalse(lock.isActive());
    assertEquals(List.of(), reasons);
  }
}
