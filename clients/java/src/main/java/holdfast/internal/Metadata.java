package holdfast.internal;

import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The rules for the metadata of a lock, and for the value of a leader in it. It is public only for
 * the stubs in {@link holdfast.testing}.
 */
public final class Metadata {
  public static final Metadata EMPTY = new Metadata(new Json());

  private static final int BYTES_MAX = 4096;

  final Json json;

  private Metadata(Json json) {
    this.json = json;
  }

  /** Returns a deep copy. Throws if JSON cannot represent the fields, or if they are too large. */
  public static Metadata of(Map<String, ?> fields) {
    return checked("metadata", Json.of(fields));
  }

  /** Returns a copy with the field by which the cluster recognizes a leader. */
  public Metadata withValue(@Nullable String value) {
    return checked("value", json.copy().put("value", value));
  }

  /** Returns a leader's next metadata, which keeps the value unless it has its own. */
  public Metadata keepingValueOf(Metadata previous) {
    return checked("metadata", new Json().put("value", previous.toMap().get("value")).putAll(json));
  }

  /** Returns the fields as other clients read them. */
  public Map<String, @Nullable Object> toMap() {
    return json.toMap();
  }

  private static Metadata checked(String subject, Json json) {
    Option.checkRange("size of the " + subject, json.storedSize(), 0, BYTES_MAX);
    return new Metadata(json);
  }
}
