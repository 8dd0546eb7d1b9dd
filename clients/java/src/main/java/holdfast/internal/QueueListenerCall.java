package holdfast.internal;

import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One call of a queue listener. It runs in the thread of an acquire, which closing waits for, so
 * closing must not wait if the listener has asked for it.
 *
 * @param outer the call in which this one's acquire was made
 */
record QueueListenerCall(
    Engine engine, @Nullable SessionKeeper session, @Nullable QueueListenerCall outer) {
  private static final ScopedValue<QueueListenerCall> INNERMOST = ScopedValue.newInstance();

  static void run(Engine engine, @Nullable SessionKeeper session, Runnable listener) {
    ScopedValue.where(INNERMOST, new QueueListenerCall(engine, session, innermost())).run(listener);
  }

  static boolean isInListenerOf(Engine engine) {
    return enclosing().anyMatch(call -> call.engine == engine);
  }

  static boolean isInListenerOf(SessionKeeper session) {
    return enclosing().anyMatch(call -> call.session == session);
  }

  private static Stream<QueueListenerCall> enclosing() {
    return Stream.iterate(innermost(), Objects::nonNull, QueueListenerCall::outer);
  }

  private static @Nullable QueueListenerCall innermost() {
    return INNERMOST.isBound() ? INNERMOST.get() : null;
  }
}
