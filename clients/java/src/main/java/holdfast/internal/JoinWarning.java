package holdfast.internal;

import holdfast.Leader;
import holdfast.QueuePosition;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * The queue listener of a member lock, which says once why a process has not joined its group. Two
 * processes with one name are usually a mistake, and the second would otherwise wait silently.
 */
final class JoinWarning implements Consumer<QueuePosition>, Registration {
  /** A process that replaces another waits briefly, which is not worth a warning. */
  private static final long DELAY_MS = 1000;

  private final Engine engine;
  private final String name;
  private boolean isQueued;
  private volatile boolean isClosed;

  JoinWarning(Engine engine, String name) {
    this.engine = engine;
    this.name = name;
  }

  @Override
  public void accept(QueuePosition position) {
    if (!isQueued) {
      isQueued = true;
      engine.loop.schedule(DELAY_MS, this::readOwner);
    }
  }

  /** Records that the wait has ended. */
  @Override
  public void close() {
    isClosed = true;
  }

  private void readOwner() {
    if (isClosed) {
      return;
    }
    Call call = engine.transport.send(LeaderObserver.read(name), engine.timeoutMs);
    call.onSuccess(response -> warn(LeaderObserver.leaderIn(response).map(Leader::owner)));
    // The key may lack the permission to read.
    call.onFailure(_ -> warn(Optional.empty()));
  }

  private void warn(Optional<String> owner) {
    if (!isClosed) {
      String state =
          owner.filter(it -> !it.isEmpty()).map(it -> it + " holds").orElse("is not free");
      engine.log.warn("waiting to join as %s, which %s".formatted(name, state));
    }
  }
}
