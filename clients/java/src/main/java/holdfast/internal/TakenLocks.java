package holdfast.internal;

import holdfast.HoldfastException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the locks that were taken from a session: revoked, broken, or released by another caller.
 * They have no renewals of their own, so those of the session report them.
 */
final class TakenLocks {
  /**
   * Comes from a renewal that reports new losses. A grant can arrive after the report of its loss,
   * so each request keeps the report that preceded it, which leads to all later ones. Reports that
   * no request needs are garbage.
   */
  static final class LossReport {
    /** How many locks the session has lost in total. */
    private final long count;

    private final Map<Long, Json> listedByToken;

    /** Whether the list has all new losses. */
    private final boolean isComplete;

    private volatile @Nullable LossReport next;

    private LossReport(long count, Map<Long, Json> listedByToken, boolean isComplete) {
      this.count = count;
      this.listedByToken = listedByToken;
      this.isComplete = isComplete;
    }
  }

  private final SessionKeeper session;
  private final Map<Long, LockKeeper> locks;
  private volatile LossReport latest = new LossReport(0, Map.of(), /* isComplete= */ true);

  /** Whether a lock may be gone although no renewal has listed it. */
  private volatile boolean isInDoubt;

  /** The reads in progress. A read of the whole session can begin before its predecessor ends. */
  private int reads;

  TakenLocks(SessionKeeper session, Map<Long, LockKeeper> locks) {
    this.session = session;
    this.locks = locks;
  }

  LossReport latest() {
    return latest;
  }

  /**
   * Loses a new lock if a renewal has listed it since the report. Call it after adding the lock.
   */
  void catchUp(LockKeeper keeper, LossReport before) {
    for (LossReport report = before.next; report != null; report = report.next) {
      Json listed = report.listedByToken.get(keeper.lock.token());
      if (listed != null) {
        lose(keeper, listed);
      } else if (!report.isComplete) {
        isInDoubt = true;
      }
    }
  }

  /** Stops the holders of taken locks, to which the renewal does not apply. */
  void noteRenewal(Response renewal) {
    if (renewal.body().number("lost") > latest.count) {
      record(renewal.body());
    }
    // The cluster does not count a lock as lost if a caller names the session to release it.
    long heldThroughout =
        locks.values().stream().filter(keeper -> keeper.isHeldSince(renewal.sentAt())).count();
    if (renewal.body().number("requests") < heldThroughout) {
      isInDoubt = true;
    }
    if (isInDoubt && reads == 0) {
      loseMissingLocks();
    }
  }

  private void record(Json renewal) {
    LossReport previous = latest;
    Map<Long, Json> listed = new HashMap<>();
    renewal.objects("taken").forEach(entry -> listed.put(entry.number("token"), entry));
    long newlyListed =
        listed.keySet().stream()
            .filter(token -> !previous.listedByToken.containsKey(token))
            .count();
    long count = renewal.number("lost");
    var report = new LossReport(count, listed, newlyListed >= count - previous.count);
    previous.next = report;
    listed.forEach((token, entry) -> {
      LockKeeper keeper = locks.get(token);
      if (keeper != null) {
        lose(keeper, entry);
      }
    });
    if (!report.isComplete) {
      isInDoubt = true;
    }
    // This comes last, so that the next renewal repeats the steps that a full heap has failed.
    latest = report;
  }

  private static void lose(LockKeeper keeper, Json listed) {
    String endedBy = listed.text("endedBy");
    String detail = endedBy.equals("released") ? "another client released it" : "it was " + endedBy;
    keeper.lease.lose(
        endedBy, listed.has("reason") ? detail + " (" + listed.text("reason") + ")" : detail);
  }

  /** Reads the tokens of the session, and stops the holders of the locks that it lacks. */
  private void loseMissingLocks() {
    isInDoubt = false;
    // A lock that is granted during the read may be missing from the response.
    List<LockKeeper> known = List.copyOf(locks.values());
    Call call = read("/tokens", "tokens");
    call.onSuccess(response -> loseAllBut(known, response.body().numbers("tokens")));
    call.onFailure(failure -> {
      if (failure.code().equals("not_found")) {
        readWholeSession(known);
      } else {
        handleFailedRead(failure);
      }
    });
  }

  /** A node of release 2.0.0 cannot list only the tokens. */
  private void readWholeSession(List<LockKeeper> known) {
    Call call = read("", "holds");
    call.onSuccess(response -> {
      List<Json> holds = response.body().objects("holds");
      loseAllBut(known, holds.stream().map(hold -> hold.number("token")).toList());
    });
    call.onFailure(this::handleFailedRead);
  }

  private Call read(String suffix, String field) {
    Engine engine = session.engine;
    Call call = engine.transport.send(session.read(suffix, field), engine.timeoutMs);
    reads++;
    call.whenDone(() -> reads--);
    return call;
  }

  private static void loseAllBut(List<LockKeeper> known, List<Long> tokens) {
    Set<Long> held = new HashSet<>(tokens);
    known.stream()
        .filter(keeper -> !held.contains(keeper.lock.token()))
        .forEach(keeper -> keeper.lease.lose("", "its session no longer holds it"));
  }

  private void handleFailedRead(HoldfastException failure) {
    if (failure instanceof ResponseTooLargeException) {
      // No retry can succeed, and the renewals would keep extending locks that are gone.
      session.lease.lose(
          "", "the client cannot find out which locks are gone, because " + failure.getMessage());
      return;
    }
    isInDoubt = true; // The next renewal tries again.
    if (session.lease.isHeld()) {
      session.engine.log.warn(
          "cannot find out which locks session %s has lost: %s"
              .formatted(session.id, failure.getMessage()));
    }
  }
}
