package holdfast.internal;

import holdfast.internal.AttemptResult.Failure;
import holdfast.internal.AttemptResult.Kind;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** Sends a request once. A pooled thread does the I/O, and the event loop interprets the result. */
final class Attempt {
  private static final long TIMEOUT_MS = 20_000;

  private enum State {
    CONNECTING,
    SENT,
    ABANDONED,
    ENDED
  }

  final Endpoint endpoint;
  final boolean hasNewConnection;

  private final Transport transport;
  private final EventLoop loop;
  private final Request request;
  private final Connection connection;
  private final long patienceMs;
  private final BiConsumer<Attempt, AttemptResult> listener;
  private final AtomicReference<State> state = new AtomicReference<>(State.CONNECTING);
  private Registration timer = Registration.NONE;
  private long pollMs;

  /**
   * Prepares an attempt. The listener learns when it is late and when it ends, unless it was
   * abandoned.
   */
  Attempt(
      Transport transport,
      Request request,
      Endpoint endpoint,
      Connection connection,
      long patienceMs,
      BiConsumer<Attempt, AttemptResult> listener) {
    this.transport = transport;
    this.request = request;
    this.endpoint = endpoint;
    this.connection = connection;
    this.patienceMs = patienceMs;
    this.listener = listener;
    loop = transport.threads.loop();
    hasNewConnection = !connection.isConnected();
  }

  void start(boolean isProbe) {
    Json body = request.body == null ? null : request.body.create(isProbe);
    pollMs = body == null ? 0 : body.number("pollMs");
    timer = loop.schedule(pollMs + patienceMs, this::reportLateness);
    try {
      transport.threads.poolFor(request.priority).execute(() -> exchange(body));
    } catch (OutOfMemoryError noThread) {
      end(new Failure(Kind.UNREACHABLE, noThread.toString()));
    }
  }

  /** Returns how long the node may hold the request. */
  long pollMs() {
    return pollMs;
  }

  boolean hasEnded() {
    return state.get() == State.ENDED;
  }

  /** Gives up the attempt, and returns whether its request may have been sent. */
  boolean abandon() {
    // The connection may be the only one that renewals have, so it gets time to become idle.
    timer.close();
    timer = loop.schedule(request.priority.isUrgent() ? patienceMs : 0, connection::close);
    return state.getAndSet(State.ABANDONED) == State.SENT;
  }

  private void reportLateness() {
    timer = loop.schedule(TIMEOUT_MS, connection::close);
    endpoint.distrust(connection);
    listener.accept(this, new Failure(Kind.SILENT, "no response in time"));
  }

  private void exchange(@Nullable Json body) {
    try {
      Map<String, String> headers = transport.headers(request.cluster, patienceMs / 2);
      connection.connect();
      if (!state.compareAndSet(State.CONNECTING, State.SENT)) {
        loop.execute(() -> end(new Failure(Kind.SILENT, "the call has ended")));
        return;
      }
      long sentAt = transport.clock.now();
      HttpReply reply = connection.exchange(request.method, request.path, headers, body);
      boolean wasKeyRotated =
          reply.status() == 401 && !headers.equals(transport.headers(request.cluster, TIMEOUT_MS));
      loop.execute(
          () ->
              end(
                  wasKeyRotated
                      ? new Failure(Kind.DECLINED, "the key was rotated during the call")
                      : interpret(reply, sentAt)));
    } catch (IOException | RuntimeException | Error e) {
      Failure failure = explain(e);
      connection.close();
      loop.execute(() -> end(failure));
    }
  }

  private Failure explain(Throwable cause) {
    String message = Tls.explain(cause, hasNewConnection && endpoint.address.isSecure());
    if (state.get() == State.CONNECTING) {
      return new Failure(Kind.UNREACHABLE, message);
    }
    return new Failure(hasNewConnection ? Kind.UNKNOWN : Kind.STALE, message);
  }

  private AttemptResult interpret(HttpReply reply, long sentAt) {
    Router router = transport.router;
    // Nodes before 0.6.0 ignore the cluster in the request.
    if (!router.learn(endpoint.address, reply) || router.hasReplaced(request.cluster)) {
      return new Failure(Kind.DECLINED, "the node belongs to another cluster");
    }
    if (request.isSuccess(reply.status(), reply.body())) {
      return new Response(reply.body(), reply.status() == 202, router.cluster(), sentAt, endpoint);
    }
    return reply.toFailure(request, endpoint.address);
  }

  private void end(AttemptResult result) {
    timer.close();
    boolean isWanted = state.getAndSet(State.ENDED) != State.ABANDONED;
    if (result instanceof Failure failure && failure.kind() != Kind.REJECTED) {
      // A gateway that limits its clients would reject a new connection too. Only a lease is
      // worth the try, in case one of several gateways is down.
      boolean isLimited =
          failure.retryAfterMs() > 0 && !(failure.error() instanceof RejectionException);
      if (isWanted && (!isLimited || request.priority.isUrgent())) {
        endpoint.distrust(connection);
      }
      endpoint.putFailed(connection);
    } else {
      endpoint.putWorking(connection);
    }
    if (isWanted) {
      listener.accept(this, result);
    }
  }
}
