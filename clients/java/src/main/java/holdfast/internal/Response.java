package holdfast.internal;

/**
 * The successful response of a node.
 *
 * @param cluster the cluster's ID, which is empty if a proxy hides it
 * @param sentAt the time just before the attempt was sent
 */
record Response(Json body, boolean isQueued, String cluster, long sentAt, Pool pool)
    implements AttemptResult {
  /**
   * Returns the end of a duration. It counts from the request, so it holds however late the
   * response arrives.
   */
  long timeOf(String field) {
    return sentAt + body.number(field);
  }

  @Override
  public boolean isFromNode() {
    return true;
  }
}
