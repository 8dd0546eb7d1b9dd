package holdfast.internal;

/** How a lock is held. */
enum Mode {
  EXCLUSIVE,
  SHARED,
  PERMITS;

  static Mode requestedBy(Json acquire) {
    if (acquire.has("limit")) {
      return PERMITS;
    }
    return acquire.text("mode").equals("shared") ? SHARED : EXCLUSIVE;
  }
}
