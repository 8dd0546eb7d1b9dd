package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.DistributedLock;
import holdfast.Election;
import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HolderView;
import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.HoldfastSession;
import holdfast.Leader;
import holdfast.Leadership;
import holdfast.LeaseLostException;
import holdfast.LockDetails;
import holdfast.LockSummary;
import holdfast.LockSummary.Contender;
import holdfast.LockWatch;
import holdfast.MultiGrant;
import holdfast.Partition;
import holdfast.PartitionGroup;
import holdfast.QueuePosition;
import holdfast.ReopeningSession;
import holdfast.RunMissedException;
import holdfast.RunOnceJob;
import holdfast.ScheduledJob;
import holdfast.ScheduledRun;
import holdfast.StopSignal;
import holdfast.Worker;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One cell of the conformance suite: a recipe, and the calls of its work. */
final class ConformanceCell {
  /** A call of the work, and the commands that its own thread must obey. */
  private record Running(StopSignal signal, BlockingQueue<Json> commands) {}

  private final HoldfastClient client;
  private final @Nullable CompletableFuture<HoldfastSession> opening;

  /** Lets other cells use a session of {@code runInSession}. */
  private final Consumer<HoldfastSession> share;

  private final Json start;
  private final String name;
  private final Duration ttl;

  /** Whether several calls of the work can run at once. Only then do messages name their token. */
  private final boolean hasManyWorks;

  private final Map<Long, Running> works = new ConcurrentHashMap<>();
  private final CompletableFuture<Worker> worker = new CompletableFuture<>();

  ConformanceCell(
      HoldfastClient client,
      @Nullable CompletableFuture<HoldfastSession> opening,
      Consumer<HoldfastSession> share,
      Json start) {
    this.share = share;
    this.opening = opening;
    this.client = client;
    this.start = start;
    name = start.text("lock");
    ttl = Duration.ofMillis(start.number("ttlMs"));
    hasManyWorks = Set.of("schedule", "partitions").contains(start.text("recipe"));
  }

  void run() {
    if (isListener()) {
      report("listening", new Json());
      return;
    }
    try {
      switch (start.text("recipe")) {
        case "acquire" -> holdManually();
        case "withLock" -> lock().runLocked(this::work);
        case "tryLock" -> tryLock();
        case "withLocks" ->
            client.multiLock(start.texts("locks")).withTtl(ttl).runLocked(this::workUnderAll);
        case "observe" -> await(client.election(name).observe(this::reportLeader));
        case "watch" ->
            await(watch().start(event -> report("event", ConformanceEvents.describe(event))));
        case "once" ->
            time(client.job(name).withTtl(ttl), "maxHoldMs", RunOnceJob::withMaxHold)
                .runOnce("only", this::work);
        case "lead" -> await(election().start(this::work));
        case "runInSession" -> await(reopeningSession().start(this::workInSession));
        case "view" -> view();
        case "inspect" -> reportLocks(List.of(describe(client.inspect(name))));
        case "list" ->
            reportLocks(client.list(name).stream().map(ConformanceCell::summarize).toList());
        case "schedule" -> await(scheduledJob().start(this::work));
        default -> await(partitionGroup().start(this::work));
      }
      report("settled", new Json().put("code", null));
    } catch (HoldfastException e) {
      report("settled", describe(e));
    } catch (IllegalArgumentException | DateTimeException e) {
      report("settled", describe(new HoldfastException("invalid_option", e.toString())));
    } catch (InterruptedException | RuntimeException e) {
      report("settled", new Json().put("code", e.toString()));
    }
  }

  void obey(Json command) {
    switch (command.text("command")) {
      case "stop" -> worker.join().stop();
      case "close" -> new Thread(() -> closeClient(command)).start();
      case "closeSession" -> new Thread(this::closeSession).start();
      case "setMetadata", "proclaim" -> new Thread(() -> update(command)).start();
      case "check" -> {
        if (isListener()) {
          new Thread(this::reportReachability).start();
        } else if (worker.getNow(null) instanceof HolderView view) {
          report("viewed", ConformanceView.describe(view));
        } else {
          StopSignal signal = addressee(command).signal();
          report("checked", about(signal).put("held", signal.isActive()));
        }
      }
      default -> addressee(command).commands().add(command);
    }
  }

  private boolean isListener() {
    return start.text("recipe").equals("listen");
  }

  private void reportReachability() {
    try {
      report("checked", new Json().put("reachable", client.isReachable()));
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  private void reportLeader(Optional<Leader> leader) {
    Json fields =
        new Json()
            .put("token", leader.map(Leader::token).orElse(null))
            .put("value", leader.flatMap(Leader::value).orElse(null));
    report("leader", fields);
  }

  private LockWatch watch() {
    LockWatch watch = start.isTrue("prefix") ? client.watchPrefix(name) : client.watch(name);
    return start.has("after") ? watch.withAfter(start.text("after")) : watch;
  }

  private void view() throws InterruptedException {
    HolderView view = ConformanceView.open(client, start);
    worker.complete(view);
    report("viewing", new Json());
    view.await();
  }

  private void update(Json command) {
    Grant grant = (Grant) addressee(command).signal();
    String code = null;
    try {
      if (command.has("value")) {
        ((Leadership) grant).proclaim(command.text("value"));
      } else {
        grant.setMetadata(command.object("metadata").toMap());
      }
    } catch (HoldfastException e) {
      code = e.code();
    } catch (IllegalArgumentException _) {
      code = "invalid_option";
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
    report("updated", new Json().put("code", code));
  }

  private void tryLock() throws InterruptedException {
    if (!lock().tryRunLocked(this::work)) {
      throw new HoldfastException("lock_held", "the lock is busy");
    }
  }

  private Running addressee(Json command) {
    return requireNonNull(works.get(command.number("token")));
  }

  private void closeClient(Json command) {
    if (command.has("timeoutMs")) {
      client.closeWithin(Duration.ofMillis(command.number("timeoutMs")));
    } else {
      client.close();
    }
    report("closed", new Json());
  }

  private @Nullable HoldfastSession session() {
    try {
      return opening == null ? null : opening.join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof HoldfastException cause ? cause : e;
    }
  }

  private void closeSession() {
    try {
      requireNonNull(session()).close();
    } catch (HoldfastException e) {
      System.err.println(e.getMessage());
    }
    report("closed", new Json());
  }

  private void reportLocks(List<Json> locks) {
    report("listed", new Json().put("locks", locks));
  }

  private static Json summarize(LockSummary lock) {
    List<Json> holders =
        lock.holders().stream()
            .map(holder ->
                new Json()
                    .put("token", holder.token())
                    .put("sequence", holder.sequence())
                    .put("metadata", holder.metadata().isEmpty() ? null : holder.metadata()))
            .toList();
    return new Json().put("lock", lock.name()).put("holders", holders);
  }

  private void reportQueued(QueuePosition queued) {
    report(
        "queued", new Json().put("sequence", queued.sequence()).put("position", queued.position()));
  }

  private void await(Worker started) throws InterruptedException {
    worker.complete(started);
    started.await();
  }

  private void holdManually() throws InterruptedException {
    try (HeldLock lock = lock().acquire()) {
      BlockingQueue<Json> commands = reportStart(lock, new Json());
      lock.onStop(reason -> reportStop(lock, reason));
      obeyUntilEnd(commands);
    }
  }

  private void workUnderAll(MultiGrant all) throws InterruptedException {
    List<Grant> grants = start.texts("locks").stream().map(all::grant).toList();
    work(grants.getFirst(), new Json().put("tokens", grants.stream().map(Grant::token).toList()));
  }

  private void work(Grant grant) throws InterruptedException {
    work(grant, new Json());
  }

  private void work(Grant grant, Json startFields) throws InterruptedException {
    obeyThroughStop(grant, reportStart(grant, startFields));
  }

  private void workInSession(HoldfastSession session) throws InterruptedException {
    share.accept(session);
    StopSignal checked = start.isTrue("member") ? session.member() : session;
    obeyThroughStop(session, reportStart(checked, new Json().put("session", session.id())));
  }

  /** Learns only from the interrupt that it must stop. */
  private void obeyThroughStop(StopSignal signal, BlockingQueue<Json> commands)
      throws InterruptedException {
    try {
      obeyUntilEnd(commands);
    } catch (InterruptedException interrupt) {
      try {
        signal.ensureActive();
        throw new IllegalStateException("active work was interrupted", interrupt);
      } catch (HoldfastException reason) {
        reportStop(signal, reason);
      }
      obeyUntilEnd(commands);
    }
  }

  private void obeyUntilEnd(BlockingQueue<Json> commands) throws InterruptedException {
    Json command = commands.take();
    while (command.text("command").equals("closeInside")) {
      closeClient(command);
      command = commands.take();
    }
    if (command.text("command").equals("throw")) {
      throw new HoldfastException("work_failed", "the work failed");
    }
  }

  private DistributedLock lock() {
    HoldfastSession session = session();
    int limit = (int) start.number("limit");
    DistributedLock lock =
        switch (start.text("mode")) {
          case "shared" ->
              session == null ? client.readLock(name).withTtl(ttl) : session.readLock(name);
          case "permits" ->
              session == null
                  ? client.semaphore(name, limit).withTtl(ttl)
                  : session.semaphore(name, limit);
          default -> session == null ? client.mutex(name).withTtl(ttl) : session.mutex(name);
        };
    if (start.has("timeoutMs")) {
      lock = lock.withMaxWait(Duration.ofSeconds(1));
    }
    if (start.has("metadata")) {
      lock = lock.withMetadata(start.object("metadata").toMap());
    }
    if (start.isTrue("reportQueue")) {
      lock = lock.withQueueListener(this::reportQueued);
    }
    return time(lock, "maxHoldMs", DistributedLock::withMaxHold);
  }

  private Election election() {
    HoldfastSession session = session();
    Election election =
        session == null ? client.election(name).withTtl(ttl) : session.election(name);
    if (start.isTrue("reportQueue")) {
      election = election.withQueueListener(this::reportQueued);
    }
    election = election.withValue(start.text("value")).withErrorHandler(this::reportError);
    return time(election, "maxHoldMs", Election::withMaxHold);
  }

  private ReopeningSession reopeningSession() {
    ReopeningSession session = client.reopeningSession().withTtl(ttl);
    if (start.isTrue("member")) {
      session = session.withMember(name);
    }
    if (start.has("metadata")) {
      session = session.withMetadata(start.object("metadata").toMap());
    }
    return session.withErrorHandler(this::reportError);
  }

  private ScheduledJob scheduledJob() {
    ScheduledJob job = client.scheduledJob(name, start.text("cron"));
    if (start.has("timeZone")) {
      job = job.withTimeZone(ZoneId.of(start.text("timeZone")));
    }
    job = time(job, "maxHoldMs", ScheduledJob::withMaxHold);
    job = time(job, "catchUpMs", ScheduledJob::withCatchUp);
    job = time(job, "drainMs", ScheduledJob::withDrain);
    job = time(job, "jitterMs", ScheduledJob::withJitter);
    job = time(job, "startDeadlineMs", ScheduledJob::withStartDeadline);
    job = time(job, "retryMs", ScheduledJob::withRetryDelay);
    job = count(job, "maxAttempts", ScheduledJob::withMaxAttempts);
    return job.withTtl(ttl).withErrorHandler(this::reportError);
  }

  private PartitionGroup partitionGroup() {
    PartitionGroup group =
        start.has("names")
            ? client.partitionGroup(name, start.texts("names"))
            : client.partitionGroup(name, (int) start.number("count"));
    group = time(group, "maxHoldMs", PartitionGroup::withMaxHold);
    group = time(group, "lockDelayMs", PartitionGroup::withLockDelay);
    group = time(group, "retryMs", PartitionGroup::withRetryDelay);
    group = time(group, "healthyAfterMs", PartitionGroup::withHealthyAfter);
    group = count(group, "maxPartitions", PartitionGroup::withMaxPartitions);
    return group.withTtl(ttl).withErrorHandler(this::reportError);
  }

  private <R> R time(R recipe, String field, BiFunction<R, Duration, R> with) {
    return start.has(field) ? with.apply(recipe, Duration.ofMillis(start.number(field))) : recipe;
  }

  private <R> R count(R recipe, String field, BiFunction<R, Integer, R> with) {
    return start.has(field) ? with.apply(recipe, (int) start.number(field)) : recipe;
  }

  private BlockingQueue<Json> reportStart(StopSignal signal, Json fields) {
    BlockingQueue<Json> commands = new LinkedBlockingQueue<>();
    works.put(hasManyWorks ? tokenOf(signal) : 0, new Running(signal, commands));
    fields.put("token", tokenOf(signal));
    if (signal instanceof Grant grant) {
      fields.put("sequence", grant.sequence());
    }
    if (signal instanceof Partition partition) {
      fields.put("partition", partition.partitionName());
    } else if (hasManyWorks && signal instanceof ScheduledRun run) {
      fields
          .put("run", run.runName())
          .put("attempt", run.attempt())
          .put("plannedAt", run.plannedAt().toEpochMilli());
    }
    report("started", fields);
    return commands;
  }

  private void reportStop(StopSignal signal, HoldfastException reason) {
    Json fields = about(signal).put("code", reason.code()).put("endedBy", null);
    if (reason instanceof LeaseLostException lost) {
      // The signal of a lost session has the code session_ended, but the protocol has one for all
      // losses.
      fields.put("code", "lock_lost").put("endedBy", lost.endedBy().orElse(null));
    }
    report("stopped", fields);
  }

  private void reportError(HoldfastException error) {
    report("error", describe(error));
  }

  private Json about(StopSignal signal) {
    return hasManyWorks ? new Json().put("token", tokenOf(signal)) : new Json();
  }

  private static long tokenOf(StopSignal signal) {
    return signal instanceof Grant grant ? grant.token() : 0;
  }

  private static Json describe(LockDetails lock) {
    return summarize(lock)
        .put("waiters", lock.waiters().stream().map(Contender::sequence).toList());
  }

  private Json describe(HoldfastException error) {
    Json fields = new Json().put("code", error.code());
    if (hasManyWorks || start.isTrue("environment")) {
      fields.put("message", error.getMessage());
    }
    if (error instanceof RunMissedException missed) {
      fields.put("runs", missed.runNames());
    }
    return fields;
  }

  private void report(String kind, Json fields) {
    ConformanceAdapter.write(start, kind, fields);
  }
}
