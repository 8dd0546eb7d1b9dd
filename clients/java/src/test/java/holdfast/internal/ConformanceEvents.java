package holdfast.internal;

import holdfast.ClientEvent;
import holdfast.WatchEvent;

/** Converts the events of watches and listeners to the reports of the conformance protocol. */
final class ConformanceEvents {
  private ConformanceEvents() {}

  static Json describe(WatchEvent event) {
    Json fields = new Json().put("type", event.type()).put("id", event.id().orElse(null));
    return switch (event) {
      case WatchEvent.HolderEvent change ->
          fields
              .put("lock", change.lockName())
              .put("token", change.holder().token())
              .put("endedBy", change.endedBy().orElse(null));
      case WatchEvent.WaiterEvent change -> fields.put("lock", change.lockName());
      default -> fields;
    };
  }

  static Json describe(ClientEvent event) {
    return switch (event) {
      case ClientEvent.Grant grant ->
          about("grant", grant.lockName(), grant.token())
              .put("waitedMs", grant.waited().toMillis());
      case ClientEvent.Release release ->
          about("release", release.lockName(), release.token())
              .put("heldMs", release.held().toMillis());
      case ClientEvent.Loss loss ->
          about("loss", loss.lockName(), loss.token()).put("endedBy", loss.endedBy());
      case ClientEvent.RenewalLate late ->
          new Json().put("event", "renewal_late").put("lock", late.lockName().orElse(null));
      case ClientEvent.Unreachable _ -> new Json().put("event", "unreachable");
      case ClientEvent.Recovered _ -> new Json().put("event", "recovered");
    };
  }

  private static Json about(String kind, String lock, long token) {
    return new Json().put("event", kind).put("lock", lock).put("token", token);
  }
}
