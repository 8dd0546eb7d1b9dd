package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.StopSignal;
import holdfast.internal.StopReason.Loss;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;

/**
 * Replaces the metadata of one grant. Each call has a higher revision than all earlier ones, so a
 * delayed attempt cannot undo a later call.
 */
final class Proclaimer {
  private record Update(long revision, Metadata metadata, Metadata previous) {
    Update next(UnaryOperator<Metadata> change) {
      return new Update(revision + 1, change.apply(metadata), metadata);
    }

    Update undone() {
      return new Update(revision, previous, previous);
    }
  }

  private final Engine engine;
  private final GrantedLock lock;
  private final Lease lease;
  private final AtomicReference<Update> latest;

  Proclaimer(Engine engine, GrantedLock lock, Lease lease, Metadata initial) {
    this.engine = engine;
    this.lock = lock;
    this.lease = lease;
    latest = new AtomicReference<>(new Update(0, initial, initial));
  }

  /**
   * Replaces a leader's value. Like any blocking call, it ends at an interrupt. It also fails after
   * a revocation, because a revoked leader must not advertise itself.
   */
  void proclaim(String value, StopSignal signal) throws InterruptedException {
    publish(last -> last.withValue(value), signal, lease.end);
  }

  /** Applies a change for as long as the grant lasts, also after a signal to stop. */
  void setMetadata(UnaryOperator<Metadata> change, StopSignal signal) throws InterruptedException {
    // Work that was told to stop has an interrupt, and must still be able to say that it drains.
    boolean wasInterrupted = !signal.isActive() && Thread.interrupted();
    var ended = new Cancellation();
    try (var listening = lease.end.onCancel(why -> cancelUnlessRevoked(ended, why))) {
      publish(change, signal, ended);
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private void publish(UnaryOperator<Metadata> change, StopSignal signal, Cancellation ended)
      throws InterruptedException {
    Update update = latest.updateAndGet(last -> last.next(change));
    Json fields = new Json().put("metadata", update.metadata.json).put("revision", update.revision);
    try {
      engine.call(lock.request("proclaim", fields), ended);
    } catch (RejectionException e) {
      if (e.endsLease()) {
        lease.lose(e.endedBy, e.detail);
        signal.ensureActive();
      }
      long latestRevision = requireNonNull(latest.get()).revision;
      boolean wasOvertaken = e.code().equals("revision_stale") && latestRevision > update.revision;
      if (!wasOvertaken) {
        // The next change must not build on fields that the cluster has rejected.
        latest.compareAndSet(update, update.undone());
        throw e;
      }
    }
  }

  /** A revoked grant lasts until its holder has stopped, but not beyond its deadline. */
  private void cancelUnlessRevoked(Cancellation ended, StopReason why) {
    if (!(why instanceof Loss loss && loss.isRevocation() && lease.remainingMs() > 0)) {
      ended.cancel(why);
    }
  }
}
