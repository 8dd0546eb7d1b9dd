package holdfast.testing;

import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.LockLostException;
import holdfast.internal.Metadata;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * An exclusive lock that is held until the test ends it. It interrupts no thread, and runs
 * callbacks in the thread that stops it. Like a real lock, it rejects invalid metadata, and any
 * update after a loss or a release.
 */
public class StubLock extends StubHolder implements HeldLock {
  /** Fires when the lock is lost or released. */
  private final StubSignal end = new StubSignal();

  private final String lockName;
  private final long token;
  private final AtomicBoolean isClosed = new AtomicBoolean();
  private volatile Metadata metadata = Metadata.EMPTY;

  /** Creates a held lock. */
  public StubLock(String lockName, long token) {
    this.lockName = lockName;
    this.token = token;
  }

  /** Loses the lock with the cause {@code revoked}, which tells the work to stop. */
  public void lose() {
    end(() -> new LockLostException(lockName, "revoked", "the test has revoked it"));
  }

  /** Returns whether {@link #close} was called. */
  public boolean isClosed() {
    return isClosed.get();
  }

  /** Returns the latest metadata, as other clients would read it. */
  public Map<String, @Nullable Object> metadata() {
    return metadata.toMap();
  }

  @Override
  public String lockName() {
    return lockName;
  }

  @Override
  public long token() {
    return token;
  }

  @Override
  public long writingToken() {
    return token;
  }

  @Override
  public long readingToken() {
    return token;
  }

  @Override
  public void setMetadata(Map<String, ?> fields) {
    Metadata replacement = Metadata.of(fields);
    changeMetadata(_ -> replacement);
  }

  @Override
  public void close() {
    end(StubSignal.RELEASED);
    if (!isClosed.getAndSet(true)) {
      end.throwIfLost();
    }
  }

  synchronized void changeMetadata(UnaryOperator<Metadata> change) {
    end.ensureActive();
    metadata = change.apply(metadata);
  }

  void end(Supplier<HoldfastException> why) {
    end.fire(why);
    stop.fire(why);
  }
}
