package holdfast.internal;

/** What a release reports about an attempt at a run. */
record RunOutcome(String kind, String cause) {
  /** For a lock that is not a run. */
  static final RunOutcome NONE = new RunOutcome("", "");

  static final RunOutcome DONE = new RunOutcome("done", "");

  static RunOutcome failed(Throwable failure) {
    return new RunOutcome("failed", describe(failure));
  }

  /** An orderly shutdown does not use up an attempt. */
  static RunOutcome interrupted(StopReason reason) {
    return new RunOutcome("interrupted", reason.toException().getMessage());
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
