package holdfast.internal;

import holdfast.WatchEvent;
import holdfast.internal.AttemptResult.Kind;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Converts the events of a stream to those of the API. */
final class WatchEvents {
  private WatchEvents() {}

  /** Returns null for a heartbeat, and for a type that a later release has added. */
  static @Nullable WatchEvent from(EventParser.Event event) throws StreamException {
    Optional<String> id = event.id().isEmpty() ? Optional.empty() : Optional.of(event.id());
    Json data = event.data();
    return switch (event.type()) {
      case "reset" -> new WatchEvent.Reset(id);
      case "synced" -> new WatchEvent.Synced(id);
      case "held",
          "granted",
          "changed",
          "revoked",
          "released",
          "expired",
          "broken",
          "resting",
          "rested" ->
          new WatchEvent.HolderEvent(
              id,
              event.type(),
              require(data, "lock").text("lock"),
              (int) data.number("queueLength"),
              LockReader.toHolder(require(data.object("holder"), "token")),
              data.object("holder").isTrue("revoked"),
              data.optionalText("endedBy"),
              data.optionalText("reason"));
      case "waiting", "queued", "left" ->
          new WatchEvent.WaiterEvent(
              id,
              event.type(),
              require(data, "lock").text("lock"),
              (int) data.number("queueLength"),
              LockReader.toWaiter(require(data.object("waiter"), "sequence")));
      default -> null;
    };
  }

  private static Json require(Json object, String field) throws StreamException {
    if (!object.has(field)) {
      throw new StreamException(Kind.UNKNOWN, "an event lacks the field " + field);
    }
    return object;
  }
}
