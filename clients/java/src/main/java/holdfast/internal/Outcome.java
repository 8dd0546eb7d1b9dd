package holdfast.internal;

/** What a release reports about an attempt at a run. */
record Outcome(String kind, String cause) {
  /** For a lock that is not a run. */
  static final Outcome NONE = new Outcome("", "");

  static final Outcome DONE = new Outcome("done", "");

  static Outcome failed(Throwable failure) {
    return new Outcome("failed", describe(failure));
  }

  /** An orderly shutdown does not use up an attempt. */
  static Outcome interrupted(StopReason reason) {
    return new Outcome("interrupted", reason.toException().getMessage());
  }

  /** Returns a cause that the API accepts, because a rejection would prevent the release. */
  static String describe(Throwable failure) {
    return "%.256s".formatted(failure).replace("\uFEFF", "");
  }

  boolean isOfRun() {
    return !kind.isEmpty();
  }

  Json toJson() {
    var json = new Json();
    if (isOfRun()) {
      json.put("outcome", kind);
    }
    if (!cause.isEmpty()) {
      json.put("cause", cause);
    }
    return json;
  }
}
