package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import holdfast.HoldfastException;
import holdfast.LeaseLostException;
import holdfast.Worker;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The thread, the error reports and the shutdown of a {@link Worker}. */
final class Supervisor implements Worker {
  /** Work that keeps failing at once must not flood the nodes with calls. */
  private static final long PAUSE_MIN_MS = 50;

  private static final long THREAD_RETRY_MS = 1000;

  /** Decides when closing the client stops a worker. */
  enum Kind {
    /** An observer, a watch or a view continues during a drain, because a run may depend on it. */
    OBSERVER,
    /** A candidate, a reopening session or a partition worker stops at once. */
    HOLDER,
    /** It stops at once, and closing waits for {@link #endDrain}. */
    SCHEDULER
  }

  interface Task {
    void run() throws InterruptedException;
  }

  final Engine engine;
  final Cancellation stopping = new Cancellation();

  private final Kind kind;
  private final String description;
  private final @Nullable Consumer<? super HoldfastException> errorHandler;
  private final Mailbox errors;
  private final Activities tasks = new Activities();
  private final Set<Thread> ownThreads = ConcurrentHashMap.newKeySet();
  private final Semaphore news = new Semaphore(0);
  private final CompletableFuture<Void> drained = new CompletableFuture<>();
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final CompletableFuture<Void> termination = new CompletableFuture<>();
  private volatile @Nullable HoldfastException fatalError;
  private volatile @Nullable SessionKeeper session;
  private volatile boolean lacksThreads;
  private Registration lifetime = Registration.NONE;
  private Registration drain = Registration.NONE;
  private List<String> warnings = List.of();
  private boolean wasAccepted;

  Supervisor(Engine engine, Kind kind, String description, Options options) {
    this.engine = engine;
    this.kind = kind;
    this.description = description;
    errorHandler = options.errorHandler();
    errors = new Mailbox(engine.threads);
  }

  /**
   * Runs the worker's main loop, which must return after {@link #stopping}. An exception ends the
   * worker.
   */
  Worker start(Task main) {
    lifetime = engine.pending.enter();
    try {
      if (kind == Kind.SCHEDULER) {
        drain = engine.drains.enter();
      }
      stopping.follow(kind == Kind.OBSERVER ? engine.closing : engine.draining);
      stopping.throwIfCanceled();
      stopping.onCancel(_ -> wake());
      Task watched = watched(main, Registration.NONE);
      Runnable end = this::end;
      Thread thread = engine.threads.newThread(description, () -> runThen(watched, end));
      thread.setDaemon(false);
      thread.start();
      return this;
    } catch (RuntimeException | Error e) {
      stop();
      endDrain();
      lifetime.close();
      throw e;
    }
  }

  /** Makes all work in a session, in whichever thread, stop and count as the worker's own. */
  void adopt(SessionKeeper opened) {
    session = opened;
    opened.signal.stop.follow(stopping);
  }

  /** Lets closing go on to stop all other work. */
  void endDrain() {
    drain.close();
    drained.complete(null);
  }

  private void end() {
    stop();
    endDrain();
    // Closing the client does not wait for work that has lost its lock.
    lifetime.close();
    Waits.uninterruptibly(() -> engine.terminated.await(tasks.shutDown(), Waits.FOREVER_MS));
    engine.log.flush();
    ended.complete(null);
    // The callbacks of the application run in this thread, which keeps the JVM alive for them.
    termination.complete(null);
  }

  /**
   * Runs a task in a new thread, so that no work inherits an interrupt or a thread-local value.
   * {@code next} follows even if the task fails. It must be idempotent, and must not block.
   *
   * <p>If no thread is available, the task is skipped, and {@code next} can try again after a
   * pause.
   *
   * @return the error that prevented the start, if any
   */
  @Nullable OutOfMemoryError spawn(Task task, Runnable next) {
    Registration activity = tasks.enter();
    try {
      Task watched = watched(task, activity);
      Runnable body =
          () -> {
            try (activity) {
              runThen(watched, next);
            }
          };
      engine.threads.start(description + " work", body);
      lacksThreads = false;
      return null;
    } catch (OutOfMemoryError noThread) {
      try (activity) {
        postpone(next, noThread);
      }
      return noThread;
    }
  }

  /** Returns a task that does not keep the worker from ending after {@link System#exit}. */
  private Task watched(Task task, Registration activity) {
    return () -> {
      try (var watching = engine.exits.watch(this::mustEnd, () -> detach(activity))) {
        task.run();
      }
    };
  }

  private boolean mustEnd() {
    return kind == Kind.SCHEDULER ? drained.isDone() : stopping.isCanceled();
  }

  /**
   * Only a scheduler's main loop is sure to return now. An observer's calls the listener, and that
   * of partitions keeps renewing them.
   */
  private void detach(Registration activity) {
    activity.close();
    if (kind != Kind.SCHEDULER) {
      stopping.onCancel(_ -> engine.threads.callBack(this::end));
    }
  }

  private void postpone(Runnable next, OutOfMemoryError noThread) {
    try {
      if (!lacksThreads) {
        warn("cannot start a thread for its work, and keeps trying: " + noThread.getMessage());
      }
      lacksThreads = true;
      engine.loop.schedule(THREAD_RETRY_MS, () -> Waits.repeatWhileHeapIsFull(next));
    } catch (OutOfMemoryError fullHeap) {
      fail(fullHeap);
      Waits.repeatWhileHeapIsFull(next);
    }
  }

  /** A skipped continuation would leave a partition or a run claimed, without any work. */
  private void runThen(Task task, Runnable next) {
    try {
      runOwn(task);
    } finally {
      Waits.repeatWhileHeapIsFull(next);
    }
  }

  private void runOwn(Task task) {
    try {
      ownThreads.add(Thread.currentThread());
      task.run();
    } catch (Throwable e) {
      fail(e);
    } finally {
      ownThreads.remove(Thread.currentThread());
    }
  }

  /** Waits out a full heap, in a loop of its own because even a lambda needs memory. */
  private void fail(Throwable cause) {
    while (true) {
      try {
        reportFatal(cause);
        break;
      } catch (OutOfMemoryError _) {
        LockSupport.parkNanos(EventLoop.PAUSE_AFTER_FAILURE_NANOS);
      }
    }
    stop();
  }

  private void reportFatal(Throwable cause) {
    HoldfastException error =
        cause instanceof HoldfastException own
            ? own
            : new HoldfastException("internal", description + " failed", cause);
    if (!(stopping.isCanceled() && error.code().equals("closed"))) {
      fatalError = error;
      if (error instanceof LeaseLostException) {
        // The session has warned of its loss, after which programs usually open another.
        engine.log.info(description + " has ended with its session");
      } else {
        // Most applications never await a worker, and would continue without it.
        engine.log.error(description + " has ended with an error, and runs no more work", error);
      }
      if (errorHandler != null) {
        report(error);
      }
    }
  }

  void report(HoldfastException error) {
    report("", error);
  }

  /**
   * Reports an error after which the worker continues. The subject is a run, a partition or empty.
   */
  void report(String subject, HoldfastException error) {
    String source = subject.isEmpty() ? description : subject + " of " + description;
    Consumer<? super HoldfastException> handler = errorHandler;
    if (handler == null) {
      engine.log.error(source + " failed", error);
      return;
    }
    Registration activity = tasks.enter();
    try {
      errors.post(() -> {
        try (activity) {
          runOwn(() -> {
            try (var watching = engine.exits.watch(this::mustEnd, activity::close)) {
              callHandler(handler, error);
            }
          });
        }
      });
    } catch (OutOfMemoryError e) {
      activity.close();
      throw e;
    }
  }

  private void callHandler(Consumer<? super HoldfastException> handler, HoldfastException error) {
    try {
      handler.accept(error);
    } catch (Throwable e) {
      engine.log.error("the error handler of " + description + " failed on " + error, e);
    }
  }

  /**
   * Calls the listener of an observer, a watch or a view in this thread, and reports its failure.
   */
  <T> void callListener(Consumer<? super T> listener, T item) {
    try {
      listener.accept(item);
    } catch (Throwable e) {
      report(new HoldfastException("work_failed", "the listener threw " + e, e));
    }
    Thread.interrupted(); // The listener may have left its thread interrupted.
  }

  void warn(String message) {
    engine.log.warn(description + ": " + message);
  }

  /** Records a response to the worker's recurring call, and logs its new warnings. */
  void noteResponse(Response response) {
    wasAccepted = true;
    List<String> current = response.body().texts("warnings");
    current.stream().filter(warning -> !warnings.contains(warning)).forEach(this::warn);
    warnings = current;
  }

  /**
   * Throws a failure that no retry can fix. Nodes that were rolled back will probably be upgraded
   * again, and a gateway that has begun to change paths will probably be repaired.
   */
  void throwIfFatal(HoldfastException failure) {
    boolean isFatal =
        switch (failure.code()) {
          case "invalid_request" -> true;
          case "too_large", "not_found", "bad_answer" -> !wasAccepted;
          default -> false;
        };
    if (isFatal) {
      throw failure;
    }
  }

  /** Reports a failed call of the main loop, and waits before the next. */
  void backOff(HoldfastException failure, int retries) throws InterruptedException {
    if (!stopping.isCanceled()) {
      throwIfFatal(failure);
      report(failure);
      stopping.sleep(Backoff.WORKER.delayMs(retries));
    }
  }

  /** Ends the current or the next {@link #pause} early. */
  void wake() {
    news.release();
  }

  void pause(long durationMs) throws InterruptedException {
    MILLISECONDS.sleep(Math.min(durationMs, PAUSE_MIN_MS));
    if (news.tryAcquire(durationMs - PAUSE_MIN_MS, MILLISECONDS)) {
      news.drainPermits();
    }
  }

  @Override
  public boolean isRunning() {
    return !ended.isDone();
  }

  @Override
  public void stop() {
    stopping.cancel(StopReason.WORKER_STOPPED);
  }

  @Override
  public void await() throws InterruptedException {
    Waits.await(ended, Waits.FOREVER_MS);
    throwFatalError();
  }

  @Override
  public CompletionStage<Void> termination() {
    return termination.thenRun(this::throwFatalError);
  }

  void throwFatalError() {
    HoldfastException error = fatalError;
    if (error != null) {
      throw error;
    }
  }

  @Override
  public void close() {
    stop();
    SessionKeeper own = session;
    if (ownThreads.contains(Thread.currentThread()) || (own != null && Execution.isInWorkOf(own))) {
      return;
    }
    try (var warning = engine.work.warnIfSlow(this::isOwnWork)) {
      if (kind == Kind.SCHEDULER) {
        Waits.awaitUninterruptibly(drained, Waits.FOREVER_MS);
      }
      engine.work.await(this::isOwnWork, engine.terminated);
    }
    // No lock depends on the rest, and an error handler may be waiting for this thread.
    if (!Waits.awaitUninterruptibly(ended, engine.timeoutMs)) {
      warn("its error handler, or work that has lost its lock, has not returned");
    }
  }

  private boolean isOwnWork(LeaseSignal signal, Thread thread) {
    SessionKeeper own = session;
    return ownThreads.contains(thread) || (own != null && signal.scope == own.signal.stop);
  }

  @Override
  public String toString() {
    return description;
  }
}
