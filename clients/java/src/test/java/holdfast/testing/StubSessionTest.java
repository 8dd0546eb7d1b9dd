package holdfast.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HeldMultiLock;
import holdfast.HoldfastException;
import holdfast.Leader;
import holdfast.LockLostException;
import holdfast.SessionLostException;
import holdfast.WorkFailedException;
import holdfast.Worker;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class StubSessionTest {
  private final StubSession session = new StubSession("workers/a");

  @Test
  void lostSessionStopsItsHoldersAndCandidatesAndRejectsCalls() throws Exception {
    HeldLock lock = session.mutex("a").acquire();
    Worker candidate = session.election("primary").withValue("a").start(Grant::awaitStop);
    assertEquals(Optional.of("a"), session.election("primary").leader().flatMap(Leader::value));

    session.lose();
    assertEquals(
        Optional.of(session.id()),
        assertThrows(LockLostException.class, lock::close).lostSessionId());
    assertThrows(SessionLostException.class, candidate::await);
    assertThrows(SessionLostException.class, session.mutex("b")::acquire);
    assertThrows(LockLostException.class, () -> session.member().setMetadata(Map.of()));
    assertThrows(SessionLostException.class, session::close);
    session.close();
  }

  @Test
  void lostMemberLockStopsHoldersThatKeepTheirLocks() throws Exception {
    HeldLock lock = session.mutex("a").acquire();
    var lost =
        assertThrows(
            LockLostException.class,
            () -> session.mutex("b").runLocked(_ -> session.member().lose()));
    assertEquals("workers/a", lost.lockName());
    assertFalse(session.isActive() || lock.isActive());
    assertThrows(LockLostException.class, session.mutex("c")::acquire);
    lock.setMetadata(Map.of("state", "draining"));
    lock.close();
    session.close();
  }

  @Test
  void lossOfAnotherLockEndsOnlyItsMultiLock() throws Exception {
    HeldMultiLock both = session.multiLock("a", "b").withMetadata(Map.of("zone", "a")).acquire();
    assertEquals(Map.of("zone", "a"), session.awaitLock("b").metadata());
    session.awaitLock("b").lose();
    assertFalse(both.isActive());
    assertThrows(LockLostException.class, both::close);
    assertTrue(session.isActive() && session.awaitLock("a").isClosed());
  }

  @Test
  void closingReleasesAllLocks() throws Exception {
    HeldLock lock = session.mutex("a").acquire();
    session.close();
    assertEquals(
        "released", assertThrows(HoldfastException.class, () -> lock.setMetadata(Map.of())).code());
    assertEquals(
        "closed", assertThrows(HoldfastException.class, session.mutex("a")::acquire).code());
  }

  @Test
  void candidateThrowsTheFailureOfItsWork() {
    var failure = new IOException();
    Worker candidate =
        session
            .election("primary")
            .start(_ -> {
              throw failure;
            });
    assertSame(failure, assertThrows(WorkFailedException.class, candidate::await).getCause());
  }

  @Test
  void misuseFailsAsInARealSession() throws Exception {
    assertThrows(IllegalStateException.class, new StubSession()::member);
    assertThrows(IllegalArgumentException.class, () -> session.mutex(""));
    assertThrows(IllegalArgumentException.class, () -> session.multiLock("a", "a"));
    assertThrows(
        IllegalStateException.class, () -> session.mutex("a").withTtl(Duration.ofHours(1)));
    assertThrows(IllegalStateException.class, session.readLock("a").acquire()::writingToken);
    assertThrows(IllegalStateException.class, session.semaphore("b", 2).acquire()::readingToken);
  }
}
