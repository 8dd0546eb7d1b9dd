package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.LockWatch;
import holdfast.WatchEvent;
import holdfast.Worker;
import java.util.function.Consumer;

/**
 * The options of a watch, which starts a {@link Watcher}.
 *
 * @param after the ID after which the watch starts, or empty
 */
record WatchRecipe(Engine engine, Watcher.Query query, String after, Options options)
    implements LockWatch {
  private static final int EVENT_ID_BYTES_MAX = 128;

  WatchRecipe(Engine engine, Watcher.Query query) {
    this(engine, query, "", Options.DEFAULTS);
  }

  @Override
  public LockWatch withAfter(String eventId) {
    return new WatchRecipe(
        engine, query, Names.check("event ID", eventId, EVENT_ID_BYTES_MAX), options);
  }

  @Override
  public LockWatch withState(boolean includesState) {
    var changed = new Watcher.Query(query.kind(), query.name(), includesState);
    return new WatchRecipe(engine, changed, after, options);
  }

  @Override
  public LockWatch withErrorHandler(Consumer<? super HoldfastException> handler) {
    return new WatchRecipe(engine, query, after, options.withErrorHandler(handler));
  }

  @Override
  public Worker start(Consumer<? super WatchEvent> listener) {
    String description = "watch of %s \"%s\"".formatted(query.kind(), query.name());
    var supervisor = new Supervisor(engine, Supervisor.Kind.OBSERVER, description, options);
    return supervisor.start(
        new Watcher(
                supervisor, query, after, requireNonNull(listener), /* onStreamFailure= */ () -> {})
            ::run);
  }
}
