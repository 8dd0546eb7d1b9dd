package holdfast.internal;

import holdfast.Work;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One call of the application's work. This is the only class that interrupts another thread, and it
 * does so only while the work runs.
 */
final class Execution {
  private enum State {
    RUNNING,
    INTERRUPTED,
    ENDED
  }

  /** A thread has only one interrupt status, so nested work shares this record of its causes. */
  private static final class Interrupts {
    /** How many of the nested calls the client has interrupted. */
    int count;

    /** Whether the application had interrupted the thread before the client did. */
    boolean hasForeign;

    volatile @Nullable Execution innermost;
  }

  private static final long DELIVERY_POLL_NANOS = 100_000;

  /** The innermost work of each thread. A thread without work has no value. */
  private static final ThreadLocal<@Nullable Execution> CURRENT = new ThreadLocal<>();

  private final Thread thread = Thread.currentThread();
  private final @Nullable Execution outer = CURRENT.get();
  private final Interrupts interrupts = outer == null ? new Interrupts() : outer.interrupts;
  private final LeaseSignal signal;
  private final @Nullable Holding holding;
  private volatile State state = State.RUNNING;

  private Execution(LeaseSignal signal, @Nullable Holding holding) {
    this.signal = signal;
    this.holding = holding;
  }

  /**
   * Calls the work in this thread, and interrupts it if the signal fires. A partition has no
   * holding.
   */
  static <T extends @Nullable Object> WorkResult<T> run(
      LeaseSignal signal, @Nullable Holding holding, Callable<T> work) {
    var execution = new Execution(signal, holding);
    CURRENT.set(execution);
    execution.interrupts.innermost = execution;
    signal.execution = execution;
    T value = null;
    Throwable thrown = null;
    try (var running = signal.engine.work.add(signal);
        var watching = signal.engine.exits.watch(execution::mustStop, execution::detach);
        var listening = signal.stop.onCancel(_ -> execution.requestInterrupt())) {
      signal.ensureActive();
      value = work.call();
    } catch (Throwable e) {
      thrown = e;
    } finally {
      execution.end();
    }
    return new WorkResult<>(value, thrown, signal.reason());
  }

  static <G> Callable<@Nullable Void> bind(Work<? super G, ?> work, G grant) {
    return () -> {
      work.run(grant);
      return null;
    };
  }

  /**
   * Interrupts this thread's work now if it must stop. Work is about to learn of the stop in
   * another way, and a later interrupt would break its cleanup.
   */
  static void deliverInterrupt() {
    Execution current = CURRENT.get();
    if (current != null) {
      current.interrupt();
    }
  }

  /**
   * Waits until this work, which must stop, has its interrupt. It does not wait for an interrupt
   * that blocks on a channel, because the JDK sets the status first.
   */
  void awaitInterrupt() {
    if (state == State.RUNNING) {
      requestInterrupt();
    }
    while (state == State.RUNNING && !thread.isInterrupted()) {
      LockSupport.parkNanos(DELIVERY_POLL_NANOS);
    }
  }

  static boolean isInWorkOf(Engine engine) {
    return enclosing().anyMatch(execution -> execution.signal.engine == engine);
  }

  static boolean isInWorkOf(SessionKeeper session) {
    return enclosing().anyMatch(execution -> execution.signal.scope == session.signal.stop);
  }

  /** The thread is also interrupted if only the enclosing work must stop. */
  private boolean mustStop() {
    return signal.hasFired() || (outer != null && outer.mustStop());
  }

  /** Ends all waits for this work. Its other threads may run on, so its locks stay renewed. */
  private void detach() {
    signal.stop.cancel(StopReason.EXITING);
    if (holding != null) {
      holding.keepers.forEach(LockKeeper::detach);
    }
    signal.detached.complete(null);
  }

  /** Throws if this thread would wait forever for a lock that its own work holds. */
  static void rejectReentry(Engine engine, List<String> names, Mode mode) {
    for (Execution execution : enclosing().toList()) {
      Holding held = execution.holding;
      if (held == null || held.engine != engine) {
        continue;
      }
      for (LockKeeper keeper : held.keepers) {
        boolean conflicts = mode == Mode.EXCLUSIVE || mode != keeper.lock.mode();
        if (conflicts && names.contains(keeper.lock.name())) {
          throw new IllegalStateException(
              "this thread already holds lock \"%s\", which is not reentrant: pass its Grant on"
                  .formatted(keeper.lock.name()));
        }
      }
    }
  }

  private static Stream<Execution> enclosing() {
    return Stream.iterate(CURRENT.get(), Objects::nonNull, execution -> execution.outer);
  }

  /**
   * An interrupt closes the channel that the work is using, which can block the interrupting
   * thread.
   */
  private void requestInterrupt() {
    if (thread.equals(Thread.currentThread())) {
      interrupt();
    } else {
      signal.engine.threads.runAside(this::interrupt);
    }
  }

  /**
   * Sends one interrupt for all nested work that must stop, as when the client closes. It needs no
   * memory.
   */
  private void interrupt() {
    synchronized (interrupts) {
      boolean isFirst = true;
      for (Execution each = interrupts.innermost; each != null; each = each.outer) {
        if (each.state != State.RUNNING || !each.signal.hasFired()) {
          continue;
        }
        interrupts.hasForeign |= interrupts.count == 0 && thread.isInterrupted();
        if (isFirst) {
          thread.interrupt();
        }
        isFirst = false;
        interrupts.count++;
        each.state = State.INTERRUPTED;
      }
    }
  }

  /**
   * Clears this work's interrupt, and keeps one that is meant for outer work or came from the
   * application.
   */
  private void end() {
    CURRENT.set(outer);
    interrupts.innermost = outer;
    synchronized (interrupts) {
      if (state == State.INTERRUPTED) {
        interrupts.count--;
        if (interrupts.count > 0 || interrupts.hasForeign) {
          thread.interrupt();
        } else {
          Thread.interrupted();
        }
        interrupts.hasForeign &= interrupts.count > 0;
      }
      state = State.ENDED;
    }
  }
}
