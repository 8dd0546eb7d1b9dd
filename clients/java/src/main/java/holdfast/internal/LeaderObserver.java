package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.Leader;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Follows the leader of an election. Events only say when to read the lock again, so a broken
 * stream has no state to resume.
 */
final class LeaderObserver {
  private static final Backoff BACKOFF = new Backoff(100, 5000);

  private static final Set<String> IRRELEVANT_EVENTS = Set.of("progress", "queued", "left");

  private record Holder(long token, String owner, Optional<String> value) implements Leader {}

  private final Supervisor supervisor;
  private final Engine engine;
  private final String name;
  private final Consumer<? super Optional<Leader>> listener;
  private @Nullable Response lastRead;
  private int failures;

  LeaderObserver(Supervisor supervisor, String name, Consumer<? super Optional<Leader>> listener) {
    this.supervisor = supervisor;
    this.name = name;
    this.listener = listener;
    engine = supervisor.engine;
  }

  static Request read(String name) {
    return LockReader.page(name, "");
  }

  static Optional<Leader> leaderIn(Response response) {
    for (Json holder : response.body().objects("holders")) {
      if (!holder.text("mode").equals("resting")) {
        Optional<String> value = holder.object("metadata").optionalText("value");
        return Optional.of(new Holder(holder.number("token"), holder.text("owner"), value));
      }
    }
    return Optional.empty();
  }

  void run() throws InterruptedException {
    while (!supervisor.stopping.isCanceled()) {
      try {
        follow(refresh().pool());
      } catch (HoldfastException e) {
        if (e.code().equals("unauthenticated") && !engine.transport.canKeyChange()) {
          throw e;
        }
        supervisor.backOff(e, failures++);
      } catch (StreamException e) {
        // A restart of the node breaks the stream once, which is not worth a warning.
        if (failures == 3) {
          supervisor.warn("cannot stream events, so changes are noticed late: " + e.getMessage());
        }
        supervisor.stopping.sleep(BACKOFF.delayMs(failures++));
      }
    }
  }

  private void follow(Pool pool) throws StreamException, InterruptedException {
    Request request = Request.get("/v1/events?state=false&lock=" + Names.encode(name));
    try (var stream = new StreamReader(engine.transport, pool, supervisor.stopping)) {
      stream.open(request, "", StreamReader.SILENCE_MAX_MS, /* isLastResort= */ false);
      long readAt = refresh().sentAt();
      while (true) {
        String type = stream.next().type();
        if (type.equals("progress")) {
          failures = 0;
        }
        if (!IRRELEVANT_EVENTS.contains(type)
            || engine.clock.now() - readAt > Router.REFRESH_INTERVAL_MS) {
          readAt = refresh().sentAt();
        }
      }
    }
  }

  /** Reads the lock, and tells the listener of a change. */
  private Response refresh() throws InterruptedException {
    Response response = engine.call(read(name), supervisor.stopping);
    supervisor.noteResponse(response);
    Optional<Leader> current = leaderIn(response);
    boolean hasChanged = lastRead == null || !current.equals(leaderIn(lastRead));
    lastRead = response;
    if (hasChanged) {
      supervisor.callListener(listener, current);
    }
    return response;
  }
}
