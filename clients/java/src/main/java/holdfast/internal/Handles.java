package holdfast.internal;

import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HeldMultiLock;
import holdfast.HoldfastException;
import holdfast.MultiGrant;
import holdfast.Partition;
import holdfast.StopSignal;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/** The objects that the application gets for its locks. */
final class Handles {
  private Handles() {}

  /** Exposes a stop signal. */
  abstract static class OfSignal implements StopSignal {
    final StopSignal signal;

    OfSignal(StopSignal signal) {
      this.signal = signal;
    }

    @Override
    public boolean isActive() {
      return signal.isActive();
    }

    @Override
    public void ensureActive() {
      signal.ensureActive();
    }

    @Override
    public void awaitStop() throws InterruptedException {
      signal.awaitStop();
    }

    @Override
    public void onStop(Consumer<? super HoldfastException> callback) {
      signal.onStop(callback);
    }
  }

  static class OfGrant extends OfSignal implements Grant {
    final Proclaimer proclaimer;

    private final GrantedLock lock;

    OfGrant(GrantedLock lock, Proclaimer proclaimer, StopSignal signal) {
      super(signal);
      this.lock = lock;
      this.proclaimer = proclaimer;
    }

    OfGrant(Holding holding) {
      this(holding.first().lock, holding.first().proclaimer, holding.signal);
    }

    @Override
    public String lockName() {
      return lock.name();
    }

    @Override
    public long token() {
      return lock.token();
    }

    @Override
    public long sequence() {
      return lock.response().body().number("sequence");
    }

    @Override
    public long readingToken() {
      return lock.mode() == Mode.SHARED
          ? lock.response().body().number("fence") + 1
          : writingToken();
    }

    @Override
    public long writingToken() {
      if (lock.mode() != Mode.EXCLUSIVE) {
        throw new IllegalStateException(
            this + " is not exclusive, so its holders would fence each other out");
      }
      return token();
    }

    @Override
    public void setMetadata(Map<String, ?> metadata) throws InterruptedException {
      Metadata replacement = Metadata.of(metadata);
      proclaimer.setMetadata(_ -> replacement, signal);
    }

    @Override
    public String toString() {
      return "lock \"%s\" with token %s".formatted(lockName(), token());
    }
  }

  static final class OfHeldLock extends OfGrant implements HeldLock {
    private final Holding holding;

    OfHeldLock(Holding holding) {
      super(holding);
      this.holding = holding;
    }

    @Override
    public void close() {
      holding.close();
    }
  }

  static class OfMultiGrant extends OfSignal implements MultiGrant {
    private final List<Grant> grants;

    OfMultiGrant(Holding holding) {
      super(holding.signal);
      grants =
          holding.keepers.stream()
              .<Grant>map(keeper -> new OfGrant(keeper.lock, keeper.proclaimer, holding.signal))
              .toList();
    }

    @Override
    public List<Grant> grants() {
      return grants;
    }

    @Override
    public String toString() {
      return grants.toString();
    }
  }

  static final class OfHeldMultiLock extends OfMultiGrant implements HeldMultiLock {
    private final Holding holding;

    OfHeldMultiLock(Holding holding) {
      super(holding);
      this.holding = holding;
    }

    @Override
    public void close() {
      holding.close();
    }
  }

  static final class OfPartition extends OfGrant implements Partition {
    private final String partition;

    OfPartition(String partition, GrantedLock lock, Proclaimer proclaimer, StopSignal signal) {
      super(lock, proclaimer, signal);
      this.partition = partition;
    }

    @Override
    public String partitionName() {
      return partition;
    }
  }
}
