package holdfast.internal;

import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Finds work that has called {@link System#exit}. That call never returns, and waits for the
 * shutdown hooks, so a hook that waits for the work would keep the JVM alive forever.
 *
 * <p>The JVM does not say which thread has asked it to exit, and work may ask after a signal has
 * started the hooks. The watcher therefore reads the stacks of the work while the JVM is exiting.
 */
final class ExitWatcher {
  private static final long POLL_MS = 200;

  private record Watch(Thread thread, Runnable onExit) {}

  private final Set<Watch> watches = ConcurrentHashMap.newKeySet();
  private final Threads threads;
  private final Cancellation terminated;

  ExitWatcher(Threads threads, Cancellation terminated) {
    this.threads = threads;
    this.terminated = terminated;
    Thread hook = threads.newThread("exit hook", this::startPolling);
    try {
      Runtime.getRuntime().addShutdownHook(hook);
      terminated.onCancel(_ -> remove(hook));
    } catch (IllegalStateException _) {
      startPolling();
    }
  }

  /** Calls back once if this thread calls {@link System#exit} before the result is closed. */
  Registration watch(Runnable onExit) {
    var watch = new Watch(Thread.currentThread(), onExit);
    Registration watching = () -> watches.remove(watch);
    watches.add(watch);
    return watching;
  }

  /** Uses another thread than the hook's, so that the watcher does not delay the exit. */
  private void startPolling() {
    threads.newThread("exit watcher", this::poll).start();
  }

  private void poll() {
    while (!terminated.isCanceled()) {
      Waits.uninterruptibly(() -> terminated.sleep(POLL_MS));
      for (Watch watch : List.copyOf(watches)) {
        if (isExiting(watch.thread()) && watches.remove(watch)) {
          watch.onExit().run();
        }
      }
    }
  }

  private static boolean isExiting(Thread thread) {
    return Arrays.stream(thread.getStackTrace())
        .anyMatch(frame ->
            frame.getClassName().equals(Runtime.class.getName())
                && frame.getMethodName().equals("exit"));
  }

  private static void remove(Thread hook) {
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException _) {
      // The hook has run, and the polling ends by itself.
    }
  }
}
