package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.HoldfastSession;
import holdfast.LockLostException;
import holdfast.ReopeningSession;
import holdfast.SessionLostException;
import holdfast.WorkFailedException;
import holdfast.Worker;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Sessions that reopen. The conformance suite covers their behavior under faults. Their TTL is
 * long, so a test makes a call that reveals each loss.
 */
class ReopeningSessionTest extends NodeFixture {
  private final BlockingQueue<HoldfastSession> sessions = new LinkedBlockingQueue<>();
  private final BlockingQueue<HoldfastException> errors = new LinkedBlockingQueue<>();

  @BeforeEach
  void forgetEarlierTests() {
    sessions.clear();
    errors.clear();
  }

  private ReopeningSession reopening() {
    return client.reopeningSession().withTtl(Duration.ofHours(1)).withErrorHandler(errors::add);
  }

  private void serve(HoldfastSession session) throws InterruptedException {
    sessions.add(session);
    session.awaitStop();
  }

  private void loseSession(HoldfastSession session) throws Exception {
    node.revokeSession(session.id());
    assertThrows(SessionLostException.class, session.mutex(name + "/probe")::acquire);
  }

  private void loseMember(HoldfastSession session) throws Exception {
    node.breakLock(session.member());
    assertThrows(LockLostException.class, () -> session.member().setMetadata(Map.of()));
  }

  private boolean isOpen(HoldfastSession session) throws Exception {
    return node.read("/v1/sessions/" + session.id()).has("holds");
  }

  @Test
  void workThatReturnsEndsTheWorkerAndReleasesItsLocks() throws Exception {
    Worker worker =
        reopening()
            .withMember(name)
            .start(session -> {
              var _ = session.mutex(name + "/by hand").acquire();
              assertThrows(IllegalStateException.class, session.mutex(name)::acquire);
            });
    worker.await();
    assertEquals(List.of(), client.list(name));
    assertEquals(List.of(), List.copyOf(errors));
  }

  @Test
  void lossIsOneWarningEvenIfEachResourceOfTheWorkThrowsIt() throws Exception {
    try (var log = new LogCapture()) {
      Worker worker =
          reopening()
              .withMember(name)
              .start(session -> {
                try (session;
                    var lock = session.mutex(name + "/by hand").acquire()) {
                  serve(session);
                }
              });
      HoldfastSession first = sessions.take();
      loseSession(first);
      assertNotEquals(first.id(), sessions.take().id());
      assertFalse(isOpen(first));
      worker.close();
      assertEquals(1, log.count(""));
      assertEquals(1, log.count("session " + first.id() + " is lost"));
      assertEquals(List.of(), List.copyOf(errors));
    }
  }

  @Test
  void otherErrorAfterALossIsLogged() throws Exception {
    try (var log = new LogCapture()) {
      reopening()
          .start(session -> {
            try {
              serve(session);
            } catch (InterruptedException e) {
              throw new IOException("the disk is full");
            }
          });
      loseSession(sessions.take());
      sessions.take();
      TestNode.until(() -> log.count("the work threw after the loss: the disk is full") == 1);
      assertEquals(List.of(), List.copyOf(errors));
    }
  }

  @Test
  void lostMemberLockStopsALeaderThatKeepsItsLockUntilItHasReturned() throws Exception {
    Worker worker =
        reopening().withMember(name).withMetadata(Map.of("zone", "a")).start(this::serve);
    HoldfastSession first = sessions.take();
    var leading = new CompletableFuture<Grant>();
    var finished = new CompletableFuture<Void>();
    Worker candidate =
        first
            .election(name + "/primary")
            .start(term -> {
              leading.complete(term);
              finished.join();
            });
    Grant term = leading.get();
    try {
      loseMember(first);
      var lost = assertThrows(LockLostException.class, first::ensureActive);
      assertEquals(
          List.of(name, Optional.of("broken"), Optional.empty()),
          List.of(lost.lockName(), lost.endedBy(), lost.lostSessionId()));
      assertThrows(LockLostException.class, term::ensureActive);
      assertThrows(LockLostException.class, first.mutex(name + "/other")::acquire);
      term.setMetadata(Map.of("state", "draining"));
      assertTrue(isOpen(first) && sessions.isEmpty());
    } finally {
      finished.complete(null);
    }
    assertThrows(LockLostException.class, candidate::await);
    HoldfastSession second = sessions.take();
    assertFalse(isOpen(first));
    assertEquals(List.of(second.member().token()), node.holders(name));
    assertEquals(Map.of("zone", "a"), client.inspect(name).holders().getFirst().metadata());
    assertEquals(List.of(), node.holders(name + "/primary"));
    worker.close();
  }

  @Test
  void workThatReturnsBeforeItsLossIsReportedIsRepeated() throws Exception {
    Worker worker =
        reopening()
            .withMember(name)
            .start(session -> {
              sessions.add(session);
              switch (sessions.size()) {
                case 1 -> node.breakLock(session.member());
                case 2 -> node.closeSession(session.id());
                default -> {}
              }
            });
    worker.await();
    assertEquals(3, sessions.size());
    assertEquals(List.of(), List.copyOf(errors));
  }

  @Test
  void lossOfAnotherLockLeavesTheWorkRunning() throws Exception {
    Worker worker = reopening().withMember(name).start(this::serve);
    HoldfastSession session = sessions.take();
    HeldLock other = session.mutex(name + "/other").acquire();
    node.breakLock(other);
    assertThrows(LockLostException.class, () -> other.setMetadata(Map.of()));
    assertTrue(session.isActive() && session.member().isActive());
    worker.close();
    assertFalse(isOpen(session));
  }

  @Test
  void failedWorkIsReportedAndRepeatedInANewSession() throws Exception {
    var failure = new IOException();
    var hasFailed = new AtomicBoolean();
    Worker worker =
        reopening()
            .withMember(name)
            .start(session -> {
              sessions.add(session);
              if (!hasFailed.getAndSet(true)) {
                throw failure;
              }
            });
    worker.await();
    var error = assertInstanceOf(WorkFailedException.class, errors.remove());
    assertSame(failure, error.getCause());
    assertSame(sessions.remove().member(), error.grant());
    assertEquals(1, sessions.size());
  }

  @Test
  void workThatClosesItsSessionIsInterruptedAndNotRepeated() throws Exception {
    Worker worker =
        reopening()
            .withMember(name)
            .start(session -> {
              sessions.add(session);
              session.close();
              assertTrue(Thread.interrupted());
              assertEquals(List.of(session.member().token()), node.holders(name));
            });
    worker.await();
    assertFalse(isOpen(sessions.remove()));
    assertEquals(List.of(), List.copyOf(errors));
  }

  @Test
  void closingTheClientWaitsForWorkWithoutAnyLock() throws Exception {
    var finished = new CompletableFuture<Void>();
    reopening()
        .start(session -> {
          sessions.add(session);
          finished.join();
        });
    HoldfastSession session = sessions.take();
    Future<Boolean> closed = inThread(() -> client.closeWithin(Duration.ofHours(1)));
    try {
      session.awaitStop();
      assertTrue(isOpen(session));
      assertFalse(closed.isDone());
    } finally {
      finished.complete(null);
    }
    assertTrue(closed.get());
    assertFalse(isOpen(session));
  }

  @Test
  void closingTheWorkerWaitsForALeaderBeyondTheTimeoutButNotInsideIt() throws Exception {
    try (var impatient = settings().timeout(Duration.ofMillis(200)).build()) {
      Worker worker = impatient.reopeningSession().withMember(name).start(this::serve);
      HoldfastSession session = sessions.take();
      var closedInside = new CompletableFuture<Void>();
      var finished = new CompletableFuture<Void>();
      session
          .election(name + "/primary")
          .start(_ -> {
            worker.close();
            closedInside.complete(null);
            finished.join();
          });
      closedInside.get();
      Future<?> closed = inThread(Executors.callable(worker::close));
      try {
        assertThrows(TimeoutException.class, () -> closed.get(500, MILLISECONDS));
        assertEquals(1, node.holders(name).size());
      } finally {
        finished.complete(null);
      }
      closed.get();
      TestNode.until(() -> !isOpen(session));
    }
  }

  @Test
  void secondProcessWithTheSameNameSaysWhyItWaits() throws Exception {
    try (var log = new LogCapture();
        var namesake = settings().owner("host-7").build()) {
      try (var held = namesake.mutex(name).acquire()) {
        reopening().withMember(name).start(this::serve);
        TestNode.until(() -> log.count("waiting to join as " + name + ", which host-7 holds") == 1);
        assertTrue(sessions.isEmpty());
      }
      assertTrue(sessions.take().member().isActive());
    }
  }

  @Test
  void metadataAndMemberNeedAMemberLock() throws Exception {
    assertThrows(
        IllegalArgumentException.class,
        () -> reopening().withMetadata(Map.of()).start(this::serve));
    reopening().start(this::serve);
    assertThrows(IllegalStateException.class, sessions.take()::member);
  }
}
