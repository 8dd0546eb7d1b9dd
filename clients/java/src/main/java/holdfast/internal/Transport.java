package holdfast.internal;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/** Sends calls to the cluster, and has the state that they share. */
final class Transport {
  /** Virtual threads without a carrier must not fill the lanes of platform threads. */
  private record LaneKey(Priority priority, boolean isVirtual) {}

  final Clock clock;
  final Threads threads;
  final Router router;
  final Monitor monitor;
  final ResponseTimes responseTimes;
  final Throttle releaseThrottle;
  final Throttle ordinaryThrottle;

  /** The latest failure of any call, which explains a call that never got its turn. */
  String lastFailure = "no response in time";

  private final Credential<String> key;
  private final Credential<Map<String, String>> extraHeaders;
  private final Map<LaneKey, Lane> lanes = new HashMap<>();
  private final AtomicInteger leases = new AtomicInteger();
  private final AtomicLong sequence = new AtomicLong();
  private final Cancellation closed = new Cancellation();

  Transport(
      Settings settings,
      Clock clock,
      Threads threads,
      Log log,
      ListenerQueue events,
      Monitor.Leases hinted) {
    this.clock = clock;
    this.threads = threads;
    key = settings.accessKey(threads, log);
    boolean hasKey = !key.equals(AccessKey.NONE);
    extraHeaders = settings.extraHeaders(hasKey, log);
    boolean hasHeaders = !extraHeaders.current(0).isEmpty();
    String secret = hasKey ? "the access key" : hasHeaders ? "the extra headers" : "";
    List<Endpoint> endpoints = settings.parseEndpoints(secret);
    Tls tls = settings.tls(endpoints, log);
    if (endpoints.stream().anyMatch(Endpoint::isSecure)) {
      tls.initialize();
    }
    boolean hasSecrets = hasKey || hasHeaders;
    var policy = new Router.Policy(settings.followsMembers, settings.followsLeader, hasSecrets);
    router =
        new Router(
            endpoints,
            policy,
            clock,
            endpoint -> new Pool(endpoint, tls, clock, threads, this::hasReservation));
    responseTimes = new ResponseTimes(clock);
    releaseThrottle = new Throttle(clock, threads.loop());
    ordinaryThrottle = new Throttle(clock, threads.loop());
    monitor = new Monitor(this, log, events, hinted);
    monitor.start(closed);
  }

  /** Starts a call, which is retried until it has a definite response or the time is up. */
  Call send(Request request, long timeoutMs) {
    request.noteCaller();
    var call = new Call(this, request, clock.now() + timeoutMs, sequence.incrementAndGet());
    threads
        .loop()
        .execute(() -> {
          if (closed.isCanceled()) {
            call.fail(StopReason.CLOSED.toException());
          } else {
            call.enqueue(laneFor(request));
          }
        });
    return call;
  }

  private Lane laneFor(Request request) {
    var key = new LaneKey(request.priority, request.isVirtual());
    return lanes.computeIfAbsent(key, _ -> new Lane(request.priority));
  }

  /** Makes a cheap call if no response has listed the members for a while. */
  void refreshMembersIfDue() {
    if (router.claimRefresh()) {
      send(Request.readiness(), Router.REFRESH_INTERVAL_MS);
    }
  }

  /** Makes all attempts at an endpoint late, because its node is no longer the leader. */
  void hedgeCallsAt(Pool pool) {
    for (Lane lane : lanes.values()) {
      lane.calls().forEach(call -> call.hedgeIfAt(pool));
    }
  }

  /** Keeps the best connection to each endpoint for urgent calls, until the result is closed. */
  Registration reserveConnection() {
    leases.incrementAndGet();
    return leases::decrementAndGet;
  }

  private boolean hasReservation() {
    return leases.get() > 0;
  }

  /**
   * Returns the headers of a request to a cluster, or to the one in use. It can block on a file or
   * a key supplier.
   */
  Map<String, String> headers(String cluster, long patienceMs) throws IOException {
    Map<String, String> extra = extraHeaders.current(patienceMs);
    String bearer = key.current(patienceMs);
    if (bearer.isEmpty() && !key.equals(AccessKey.NONE)) {
      throw new IOException("the keySupplier has not returned a key");
    }
    return headers(cluster, extra, bearer);
  }

  /** Returns the current headers after a denial, or nothing while a credential is being read. */
  Optional<Map<String, String>> rereadHeaders(String cluster, long patienceMs) {
    Optional<Map<String, String>> extra = extraHeaders.reread(patienceMs);
    Optional<String> bearer = key.reread(patienceMs);
    if (extra.isEmpty() || bearer.isEmpty()) {
      return Optional.empty();
    }
    return Optional.of(headers(cluster, extra.get(), bearer.get()));
  }

  /** Returns whether a key that the nodes have rejected may be replaced while the client runs. */
  boolean canKeyChange() {
    return key.canChange() || extraHeaders.canChange();
  }

  private Map<String, String> headers(String cluster, Map<String, String> extra, String bearer) {
    Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    headers.put("User-Agent", "holdfast-java");
    headers.put("Holdfast-Api", "7");
    headers.putAll(extra);
    String addressee = cluster.isEmpty() ? router.cluster() : cluster;
    if (!addressee.isEmpty()) {
      headers.put("Holdfast-Cluster", addressee);
    }
    if (!bearer.isEmpty()) {
      headers.put("Authorization", "Bearer " + bearer);
    }
    return headers;
  }

  void close() {
    var done = new CompletableFuture<Void>();
    threads
        .loop()
        .execute(() -> {
          closed.cancel(StopReason.CLOSED);
          for (Lane lane : lanes.values()) {
            lane.calls().forEach(call -> call.fail(StopReason.CLOSED.toException()));
          }
          router.close();
          done.complete(null);
        });
    Waits.awaitUninterruptibly(done, Waits.FOREVER_MS);
  }
}
