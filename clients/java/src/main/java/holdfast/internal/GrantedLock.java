package holdfast.internal;

/** One lock in the response to an acquire or a heartbeat. */
record GrantedLock(String name, long token, Mode mode, Response response, Validity validity) {
  GrantedLock renewedBy(Response renewal) {
    return new GrantedLock(name, token, mode, response, validity.renewedBy(renewal));
  }

  /**
   * Returns a request about this grant. It names the cluster, because tokens can repeat in a
   * rebuilt one.
   */
  Request request(String action, Json fields) {
    return Request.post(Names.lockPath(name) + "/" + action, fields.copy().put("token", token))
        .inCluster(response.cluster())
        .about("lock", name)
        .expecting(body -> body.number("token") == token);
  }

  Request renewal() {
    return request("renew", new Json()).priority(Priority.RENEWAL);
  }

  /** Returns whether another cluster would reject such a request. */
  boolean isBoundToCluster() {
    return !response.cluster().isEmpty();
  }
}
