package holdfast.testing;

import holdfast.DistributedLock;
import holdfast.DistributedSemaphore;
import holdfast.Election;
import holdfast.HoldfastException;
import holdfast.HoldfastSession;
import holdfast.LockLostException;
import holdfast.MultiLock;
import holdfast.SessionLostException;
import holdfast.internal.Metadata;
import holdfast.internal.Names;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/**
 * A session that lasts until the test ends it, for the work of a {@link holdfast.ReopeningSession}.
 * It interrupts no thread. Like a real session, it accepts no acquire once it has stopped.
 *
 * <p>It grants every lock at once as a {@link StubLock}, and ignores time limits. An election runs
 * one term in a thread of its own, and its {@link holdfast.Worker#await} throws if that work has
 * failed.
 */
public final class StubSession extends StubHolder implements HoldfastSession {
  private static final String ID = "s-1";
  private static final String DETAIL = "the test has revoked it";

  private final List<StubLock> locks = new ArrayList<>();
  private final @Nullable StubLock member;
  private final AtomicBoolean isClosed = new AtomicBoolean();
  private volatile boolean isLost;

  /** Creates a session without a member lock. */
  public StubSession() {
    member = null;
  }

  /** Creates a session with a member lock, whose loss stops all work in the session. */
  public StubSession(String memberLock) {
    member = grant(token -> new StubLock(Names.checkLock(memberLock), token), Metadata.EMPTY);
    member.stop.whenFired(why -> {
      if (!isLost) {
        stop.fire(why);
      }
    });
  }

  /** Loses the session with all its locks, as a revocation does. */
  public void lose() {
    isLost = true;
    for (StubLock lock : locks()) {
      String detail = "its session %s is lost: %s".formatted(ID, DETAIL);
      lock.end(() -> new LockLostException(lock.lockName(), "revoked", detail, ID));
    }
    stop.fire(StubSession::newLoss);
  }

  /** Returns whether {@link #close} was called. */
  public boolean isClosed() {
    return isClosed.get();
  }

  /**
   * Waits until the work has acquired a lock or won an election of this name, and returns the
   * latest such grant.
   */
  public synchronized StubLock awaitLock(String name) throws InterruptedException {
    while (latestLock(name).isEmpty()) {
      wait();
    }
    return latestLock(name).orElseThrow();
  }

  @Override
  public String id() {
    return ID;
  }

  @Override
  public StubLock member() {
    if (member == null) {
      throw new IllegalStateException("the session has no member lock: pass one to StubSession()");
    }
    return member;
  }

  @Override
  public DistributedLock mutex(String name) {
    return new StubLockRecipe(this, Names.checkLock(name), StubLock::new, Metadata.EMPTY);
  }

  @Override
  public DistributedLock readLock(String name) {
    return new StubLockRecipe(
        this, Names.checkLock(name), StubLockRecipe.Reader::new, Metadata.EMPTY);
  }

  @Override
  public DistributedSemaphore semaphore(String name, int limit) {
    return new StubLockRecipe(
        this, Names.checkLock(name), StubLockRecipe.Permit::new, Metadata.EMPTY);
  }

  @Override
  public MultiLock multiLock(Collection<String> names) {
    return new StubMultiLockRecipe(this, Names.checkMultiLock(names), Metadata.EMPTY);
  }

  @Override
  public Election election(String name) {
    return new StubElection(this, Names.checkLock(name), Metadata.EMPTY.withValue(null));
  }

  @Override
  public boolean isActive() {
    return !isLost && super.isActive();
  }

  @Override
  public void ensureActive() {
    throwIfLost();
    super.ensureActive();
  }

  @Override
  public void close() {
    boolean isFirst = !isClosed.getAndSet(true);
    if (!closeWithin(Duration.ZERO) && isFirst) {
      throw newLoss();
    }
  }

  @Override
  public boolean closeWithin(Duration limit) {
    isClosed.set(true);
    if (isLost) {
      return false;
    }
    stop();
    locks().forEach(lock -> lock.end(StubSignal.RELEASED));
    return true;
  }

  /** Creates a lock with the next token, whose work must stop when the session's must. */
  synchronized <L extends StubLock> L grant(LongFunction<L> create, Metadata metadata) {
    ensureActive();
    L lock = create.apply(locks.size() + 1);
    lock.changeMetadata(_ -> metadata);
    stop.whenFired(lock.stop::fire);
    locks.add(lock);
    notifyAll();
    return lock;
  }

  /** Throws the loss of the session or of its member lock. */
  void throwIfLost() {
    // The holders learn of a lost session before its signal fires.
    if (isLost) {
      throw newLoss();
    }
    stop.throwIfLost();
  }

  synchronized Optional<StubLock> latestLock(String name) {
    return locks.reversed().stream().filter(lock -> lock.lockName().equals(name)).findFirst();
  }

  private synchronized List<StubLock> locks() {
    return List.copyOf(locks);
  }

  private static HoldfastException newLoss() {
    return new SessionLostException(ID, "revoked", DETAIL);
  }
}
