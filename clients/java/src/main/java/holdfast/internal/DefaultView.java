package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HolderView;
import holdfast.ViewChange;
import holdfast.ViewedHolder;
import holdfast.WatchEvent;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The threads of a view. One passes the events of a {@link Watcher} to a {@link HolderTable}, and
 * another calls the listener, which therefore cannot delay the table.
 */
final class DefaultView implements HolderView {
  private final Supervisor supervisor;
  private final Watcher watcher;
  private final @Nullable BiConsumer<? super ViewChange, ? super HolderView> listener;
  private final ChangeQueue changes = new ChangeQueue();
  private final HolderTable table = new HolderTable(changes);
  private final CompletableFuture<Void> firstSync = new CompletableFuture<>();

  private DefaultView(
      Engine engine,
      Watcher.Query query,
      @Nullable BiConsumer<? super ViewChange, ? super HolderView> listener) {
    this.listener = listener;
    String description = "view of %s \"%s\"".formatted(query.kind(), query.name());
    supervisor = new Supervisor(engine, Supervisor.Kind.OBSERVER, description, Options.DEFAULTS);
    watcher = new Watcher(supervisor, query, /* after= */ "", this::apply, table::markStale);
  }

  /** Starts a view, and waits until it has the current holders. */
  static HolderView open(
      Engine engine,
      Watcher.Query query,
      @Nullable BiConsumer<? super ViewChange, ? super HolderView> listener)
      throws InterruptedException {
    var view = new DefaultView(engine, query, listener);
    view.supervisor.start(view::run);
    try {
      view.awaitFirstSync();
      return view;
    } catch (InterruptedException | RuntimeException | Error e) {
      view.stop();
      throw e;
    }
  }

  private void awaitFirstSync() throws InterruptedException {
    supervisor.stopping.await(firstSync, Waits.FOREVER_MS);
    if (!firstSync.isDone()) {
      Execution.deliverInterrupt(); // The closing of the client also stops the calling work.
      supervisor.throwFatalError();
      throw requireNonNull(supervisor.stopping.reason()).toException();
    }
  }

  private void run() throws InterruptedException {
    try {
      startListener();
      watcher.run();
      changes.discard();
    } finally {
      // After an error, the listener still learns that the view is stale.
      table.markStale();
      changes.finish();
    }
  }

  private void apply(WatchEvent event) {
    // The watcher does not repeat an event, so a skipped removal would leave its holder listed.
    Waits.repeatWhileHeapIsFull(() -> table.apply(event));
    if (table.isSynced()) {
      firstSync.complete(null);
    }
  }

  /** It is repeated if no thread was available. */
  private void startListener() {
    if (listener == null) {
      changes.discard();
    } else if (!changes.isExhausted()) {
      supervisor.spawn(() -> deliverTo(listener), this::startListener);
    }
  }

  private void deliverTo(BiConsumer<? super ViewChange, ? super HolderView> target)
      throws InterruptedException {
    // The listener may close the view at its first call, which must not fail the opening.
    supervisor.stopping.await(firstSync, Waits.FOREVER_MS);
    for (ViewChange change = changes.take(); change != null; change = changes.take()) {
      supervisor.<ViewChange>callListener(next -> target.accept(next, this), change);
    }
  }

  @Override
  public List<ViewedHolder> holders() {
    return table.holders();
  }

  @Override
  public boolean isSynced() {
    return table.isSynced() && !supervisor.stopping.isCanceled();
  }

  @Override
  public boolean isRunning() {
    return supervisor.isRunning();
  }

  @Override
  public void stop() {
    changes.discard();
    supervisor.stop();
  }

  @Override
  public void await() throws InterruptedException {
    supervisor.await();
  }

  @Override
  public CompletionStage<Void> termination() {
    return supervisor.termination();
  }

  @Override
  public void close() {
    stop();
    supervisor.close();
  }

  @Override
  public String toString() {
    return supervisor.toString();
  }
}
