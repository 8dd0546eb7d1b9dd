package holdfast.internal;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Limits the waits of closing once a thread has called {@link System#exit}, which counts as a
 * failure of the program. That call never returns, and waits for the shutdown hooks. A hook that
 * waits for work that depends on the calling thread would keep the JVM alive forever.
 *
 * <p>The watcher <em>detaches</em> such work: closing no longer waits for it, but its locks stay
 * renewed until it returns or the JVM halts. A signal detaches nothing, because its sender can kill
 * the process.
 *
 * <p>The JVM does not say why it exits, and a thread may call {@code System.exit} after a signal
 * has started the hooks. The watcher therefore reads the stacks while the JVM is exiting.
 */
final class ExitWatcher {
  private static final long POLL_MS = 500;

  private static final class Watch {
    final Thread thread = Thread.currentThread();
    final BooleanSupplier mustEnd;
    final Runnable detach;

    /** When the grace period ends, once it has begun. Only the polling thread uses it. */
    long deadline = Long.MAX_VALUE;

    Watch(BooleanSupplier mustEnd, Runnable detach) {
      this.mustEnd = mustEnd;
      this.detach = detach;
    }
  }

  private final class Hook extends Thread {
    Hook() {
      super(null, null, "holdfast-exit hook", 0, /* inheritInheritableThreadLocals= */ false);
    }

    /**
     * The thread that begins the exit starts the hooks. The JVM does not list it if it is virtual.
     */
    @Override
    public void start() {
      initiator = Thread.currentThread();
      super.start();
    }

    @Override
    public void run() {
      startPolling();
    }
  }

  private final Set<Watch> watches = ConcurrentHashMap.newKeySet();
  private final Engine engine;
  private final long graceMs;
  private volatile @Nullable Thread initiator;

  /** Says which thread has called {@link System#exit}, and where. */
  private volatile @Nullable String failure;

  private boolean hasWarned;

  ExitWatcher(Engine engine, long graceMs) {
    this.engine = engine;
    this.graceMs = graceMs;
    var hook = new Hook();
    try {
      Runtime.getRuntime().addShutdownHook(hook);
      engine.terminated.onCancel(_ -> remove(hook));
    } catch (IllegalStateException _) {
      startPolling();
    }
  }

  /** Returns whether a thread has called {@link System#exit}. */
  boolean hasFailed() {
    return failure != null;
  }

  /**
   * Watches what this thread does until the result is closed. It calls {@code detach} at once if
   * this thread calls {@link System#exit}. If another thread does, this one first gets a grace
   * period, which begins when {@code mustEnd} is true.
   */
  Registration watch(BooleanSupplier mustEnd, Runnable detach) {
    var watch = new Watch(mustEnd, detach);
    Registration watching = () -> watches.remove(watch);
    watches.add(watch);
    return watching;
  }

  /** Uses another thread than the hook's, so that the watcher does not delay the exit. */
  private void startPolling() {
    engine.threads.newThread("exit watcher", this::poll).start();
  }

  private void poll() {
    while (!engine.terminated.isCanceled()) {
      if (failure == null) {
        failure = findFailure().orElse(null);
      }
      if (failure != null) {
        List.copyOf(watches).forEach(this::detachIfDue);
      }
      Waits.uninterruptibly(() -> engine.terminated.sleep(POLL_MS));
    }
  }

  private Optional<String> findFailure() {
    Map<Thread, StackTraceElement[]> stacks = new HashMap<>(Thread.getAllStackTraces());
    // These threads may be virtual.
    watches.forEach(watch -> stacks.computeIfAbsent(watch.thread, Thread::getStackTrace));
    Thread first = initiator;
    if (first != null) {
      stacks.computeIfAbsent(first, Thread::getStackTrace);
    }
    return stacks.entrySet().stream()
        .filter(entry -> isExiting(entry.getValue()))
        .map(entry -> describe(entry.getKey(), entry.getValue()))
        .findFirst();
  }

  private void detachIfDue(Watch watch) {
    long now = engine.clock.now();
    if (!watch.mustEnd.getAsBoolean()) {
      watch.deadline = Long.MAX_VALUE;
    } else if (watch.deadline == Long.MAX_VALUE) {
      watch.deadline = now + graceMs;
      warnOnce();
    }
    boolean isOverdue = now >= watch.deadline;
    if ((isOverdue || isExiting(watch.thread.getStackTrace())) && watches.remove(watch)) {
      watch.detach.run();
    }
  }

  private void warnOnce() {
    if (!hasWarned) {
      hasWarned = true;
      engine.log.warn(
          "%s, so closing waits only %s s for work that is told to stop"
              .formatted(failure, graceMs / 1000));
    }
  }

  private static boolean isExiting(StackTraceElement[] stack) {
    return Arrays.stream(stack).anyMatch(ExitWatcher::isExit);
  }

  private static boolean isExit(StackTraceElement frame) {
    return frame.getClassName().equals(Runtime.class.getName())
        && frame.getMethodName().equals("exit");
  }

  private static String describe(Thread thread, StackTraceElement[] stack) {
    String place =
        Arrays.stream(stack)
            .dropWhile(frame -> !isExit(frame))
            .filter(frame -> !"java.base".equals(frame.getModuleName()))
            .findFirst()
            .map(caller -> " at " + caller)
            .orElse("");
    String subject =
        thread.getName().isEmpty() ? "a thread" : "thread \"" + thread.getName() + "\"";
    return subject + " has called System.exit" + place;
  }

  private static void remove(Thread hook) {
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException _) {
      // The hook has run, and the polling ends by itself.
    }
  }
}
