package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import holdfast.DistributedLock;
import holdfast.DistributedSemaphore;
import holdfast.Election;
import holdfast.Grant;
import holdfast.HoldfastSession;
import holdfast.MultiLock;
import holdfast.internal.StopReason.SessionLoss;
import java.time.Duration;
import java.util.Collection;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The object that the application gets for a session. */
final class DefaultSession extends Handles.OfSignal implements HoldfastSession {
  private final SessionKeeper keeper;
  private final @Nullable Grant member;
  private final LockFactory locks;
  private final AtomicBoolean isClosed = new AtomicBoolean();

  DefaultSession(SessionKeeper keeper) {
    this(keeper, null);
  }

  DefaultSession(SessionKeeper keeper, @Nullable Holding member) {
    super(keeper.signal);
    this.keeper = keeper;
    this.member = member == null ? null : new Handles.OfGrant(member);
    locks = new LockFactory(keeper.engine, Options.in(keeper));
  }

  @Override
  public String id() {
    return keeper.id;
  }

  @Override
  public Grant member() {
    if (member == null) {
      throw new IllegalStateException(
          this + " has no member lock: name one with reopeningSession().withMember()");
    }
    return member;
  }

  @Override
  public DistributedLock mutex(String name) {
    return locks.mutex(name);
  }

  @Override
  public DistributedLock readLock(String name) {
    return locks.readLock(name);
  }

  @Override
  public DistributedSemaphore semaphore(String name, int limit) {
    return locks.semaphore(name, limit);
  }

  @Override
  public MultiLock multiLock(Collection<String> names) {
    return locks.multiLock(names);
  }

  @Override
  public Election election(String name) {
    return locks.election(name);
  }

  @Override
  public boolean isActive() {
    keeper.check();
    return super.isActive();
  }

  @Override
  public void ensureActive() {
    keeper.ensureActive();
  }

  @Override
  public void close() {
    boolean isFirst = !isClosed.getAndSet(true);
    keeper.close(Waits.FOREVER_MS);
    SessionLoss loss = keeper.loss();
    if (isFirst && loss != null) {
      throw loss.toException();
    }
  }

  @Override
  public boolean closeWithin(Duration limit) {
    isClosed.set(true);
    return keeper.close(Math.min(MILLISECONDS.convert(limit), Waits.FOREVER_MS));
  }

  @Override
  public String toString() {
    return keeper.description();
  }
}
