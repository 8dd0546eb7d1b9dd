package holdfast.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.LockLostException;
import java.util.ArrayList;
import java.util.List;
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
  void releaseEndsTheWorkWithoutACallback() {
    var lock = new StubLock("import", 7);
    lock.onStop(reason -> reasons.add(reason.code()));
    lock.close();
    assertFalse(lock.isActive());
    assertEquals(List.of(), reasons);
  }
}
