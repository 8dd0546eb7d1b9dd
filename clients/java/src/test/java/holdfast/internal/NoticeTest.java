package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HeldLock;
import holdfast.HoldfastSession;
import holdfast.LockLostException;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The leases are so long that only a notice of the real node can cause a renewal. */
class NoticeTest extends NodeFixture {
  private static final Duration TTL = Duration.ofHours(1);

  @Override
  Settings settings() {
    // Following the members would renew every 20 seconds.
    return super.settings().followMembers(false);
  }

  @Test
  void holdersLearnOfRevocationsBeforeAndAfterTheStreamOpens() throws Exception {
    assertIsToldOfRevocation(client.mutex(name).withTtl(TTL).acquire());
    assertIsToldOfRevocation(client.mutex(name + "/later").withTtl(TTL).acquire());
    try (HoldfastSession session = client.openSession(TTL)) {
      assertIsToldOfRevocation(session.mutex(name + "/in a session").acquire());
    }
  }

  private void assertIsToldOfRevocation(HeldLock lock) throws Exception {
    node.post(lock, "revoke", new Json());
    lock.awaitStop();
    assertEquals(
        Optional.of("revoked"), assertThrows(LockLostException.class, lock::close).endedBy());
  }
}
