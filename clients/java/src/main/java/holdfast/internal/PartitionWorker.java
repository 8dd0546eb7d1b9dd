package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.Partition;
import holdfast.Work;
import holdfast.WorkFailedException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;

/**
 * Runs and restarts the work of partitions, and records how it fares. The nodes decide from those
 * records which partitions move. A worker outlives its sessions, because hung work does.
 */
final class PartitionWorker {
  /** The most failures that a heartbeat may list. */
  private static final int FAILURES_MAX = 100;

  /** How long work may take to return after the end of its grant. */
  private static final long HUNG_AFTER_MS = 500;

  private static final int DOUBLINGS_MAX = 5;

  /** The consecutive failures of a partition, and the last of them. */
  private record Failure(String partition, String cause, int count, long lastedMs, long at) {
    Json toJson(long now) {
      return new Json()
          .put("partition", partition)
          .put("cause", cause)
          .put("count", count)
          .put("lastedMs", lastedMs)
          .put("agoMs", Math.max(now - at, 0));
    }
  }

  /** A partition whose work is running, or waits for its restart. */
  static final class Claim {
    final String partition;
    final GrantedLock lock;
    final Lease lease;
    final GrantReport report;
    final Proclaimer proclaimer;
    final CompletableFuture<Void> returned = new CompletableFuture<>();

    /** A revoked grant lasts until its deadline, so that the work has time to stop. */
    long revokedUntil;

    private volatile long lostAt = Long.MAX_VALUE;

    Claim(Engine engine, String partition, GrantedLock lock, Lease lease) {
      this.partition = partition;
      this.lock = lock;
      this.lease = lease;
      report = new GrantReport(engine, lock, lease);
      proclaimer = new Proclaimer(engine, lock, lease, Metadata.EMPTY);
    }

    private boolean isHung(long now) {
      return now - HUNG_AFTER_MS >= Math.max(lostAt, revokedUntil);
    }
  }

  final Supervisor supervisor;
  final String group;
  final Options options;

  private final Engine engine;
  private final Json settings;
  private final Work<? super Partition, ?> work;
  private final long retryMs;
  private final long healthyAfterMs;
  private final Map<String, Claim> claims = new ConcurrentSkipListMap<>();
  private final Map<String, Failure> failures = new ConcurrentHashMap<>();

  PartitionWorker(
      Supervisor supervisor,
      String group,
      Options options,
      Json settings,
      Work<? super Partition, ?> work) {
    this.supervisor = supervisor;
    this.group = group;
    this.options = options;
    this.work = work;
    engine = supervisor.engine;
    retryMs = options.get(Option.RESTART_DELAY);
    healthyAfterMs = options.get(Option.HEALTHY_AFTER, Math.max(180_000, retryMs << DOUBLINGS_MAX));
    this.settings =
        settings.put("owner", engine.owner).put(Option.HEALTHY_AFTER.field, healthyAfterMs);
  }

  void run() throws InterruptedException {
    engine.partitionGroups.add(group);
    try {
      int retries = 0;
      while (!supervisor.stopping.isCanceled()) {
        try {
          PartitionSession.open(this).run();
          retries = 0;
        } catch (HoldfastException e) {
          supervisor.backOff(e, retries++);
        }
      }
    } finally {
      engine.partitionGroups.remove(group);
    }
  }

  /** Returns the fields of a heartbeat that do not depend on the session. */
  Json describe() {
    long now = engine.clock.now();
    List<String> hung =
        claims.values().stream()
            .filter(claim -> claim.isHung(now))
            .map(claim -> claim.partition)
            .toList();
    List<Json> latest =
        failures.values().stream()
            .sorted(Comparator.comparingLong(Failure::at).reversed())
            .limit(FAILURES_MAX)
            .map(failure -> failure.toJson(now))
            .toList();
    boolean hasOtherGroups = !engine.partitionGroups.stream().allMatch(group::equals);
    return settings
        .copy()
        .put("hung", hung)
        .put("failures", latest)
        .put("hasOtherGroups", hasOtherGroups);
  }

  boolean isWorkingOn(String partition) {
    return claims.containsKey(partition);
  }

  void start(Claim claim) {
    claims.put(claim.partition, claim);
    claim.lease.onLoss(_ -> claim.lostAt = engine.clock.now());
    claim.report.begin(/* waitedMs= */ 0);
    runWork(claim);
  }

  /** Restarts the work under the same lock, so that an occasional failure moves nothing. */
  private void runWork(Claim claim) {
    if (claim.lease.isHeld() && !claim.lease.stop.isCanceled()) {
      Throwable noThread = supervisor.spawn(() -> attempt(claim), () -> runWork(claim));
      if (noThread != null) {
        recordShortage(claim, noThread);
      }
      return;
    }
    claim.lease.finish();
    claim.report.endWithLease();
    claims.remove(claim.partition, claim);
    claim.returned.complete(null);
    supervisor.wake();
  }

  /** Lets the nodes move the partition if the shortage of threads lasts. */
  private void recordShortage(Claim claim, Throwable noThread) {
    try {
      recordFailure(claim.partition, noThread, 0);
    } catch (OutOfMemoryError _) {
      // The caller would repeat its step, although a restart is already scheduled.
    }
  }

  /** Calls the work once, and waits until its restart is due. */
  private void attempt(Claim claim) {
    long began = engine.clock.now();
    var signal = new LeaseSignal(engine, List.of(claim.lease), engine.closing);
    var partition = new Handles.OfPartition(claim.partition, claim.lock, claim.proclaimer, signal);
    WorkResult<?> result = Execution.run(signal, null, Execution.bind(work, partition));
    signal.stop.cancel(StopReason.RELEASED);
    long delayMs = recordResult(partition, result, engine.clock.now() - began);
    // The work may have left its thread interrupted.
    Waits.uninterruptibly(() -> claim.lease.stop.sleep(delayMs));
  }

  /** Returns the delay before the restart. */
  private long recordResult(Partition grant, WorkResult<?> result, long lastedMs) {
    String partition = grant.partitionName();
    Throwable failure = result.failure();
    if (failure != null) {
      report(partition, new WorkFailedException(grant, failure));
    }
    if (lastedMs > healthyAfterMs || (failure == null && result.stop() == null)) {
      failures.remove(partition);
    }
    if (failure == null || result.stop() != null) {
      return retryMs;
    }
    int count = recordFailure(partition, failure, lastedMs);
    supervisor.wake();
    // Work that has outlasted the longest delay needs no backoff.
    return lastedMs > (retryMs << DOUBLINGS_MAX)
        ? retryMs
        : retryMs << Math.min(count - 1, DOUBLINGS_MAX);
  }

  /** Returns the number of consecutive failures. */
  int recordFailure(String partition, Throwable cause, long lastedMs) {
    Failure previous = failures.get(partition);
    int count = previous == null ? 1 : previous.count() + 1;
    failures.put(
        partition,
        new Failure(partition, RunOutcome.describe(cause), count, lastedMs, engine.clock.now()));
    return count;
  }

  void report(String partition, HoldfastException error) {
    supervisor.report("partition \"" + partition + "\"", error);
  }
}
