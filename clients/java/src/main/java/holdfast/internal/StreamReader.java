package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.internal.AttemptResult.Kind;
import java.io.IOException;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Reads one stream of server-sent events, for a watch, an observer or the monitor. It blocks its
 * caller's thread, and reads only when that asks for an event, so a slow consumer costs no memory.
 *
 * <p>A stream has its own connection and is in no lane. Its failure does not move other calls.
 */
final class StreamReader implements AutoCloseable {
  /** An idle stream has a heartbeat every three seconds. */
  static final int SILENCE_MAX_MS = 10_000;

  private final Transport transport;
  private final Endpoint endpoint;
  private final Connection connection;
  private final Registration listening;
  private @Nullable EventParser parser;

  /** Prepares a stream, which fails as soon as the cancellation fires. */
  StreamReader(Transport transport, Pool pool, Cancellation cancellation) {
    this.transport = transport;
    endpoint = pool.endpoint;
    connection = pool.newConnection();
    listening = cancellation.onCancel(_ -> connection.close());
  }

  /**
   * Connects, and sends the request.
   *
   * @param cursor the ID after which the request resumes, or empty
   * @param timeoutMs limits each step up to the first event
   * @param isLastResort whether all endpoints have failed. Any other stream must not make the
   *     router switch clusters, which would end the leases that the other nodes still renew.
   */
  void open(Request request, String cursor, int timeoutMs, boolean isLastResort)
      throws StreamException, InterruptedException {
    Connection.Stream stream = send(request, timeoutMs);
    HttpReply reply = stream.reply();
    if (!transport.threads.loop().call(() -> learnCluster(reply, isLastResort))) {
      throw new StreamException(Kind.DECLINED, Router.OTHER_CLUSTER);
    }
    if (!reply.isEventStream()) {
      throw new StreamException(
          new FailedReply(reply, request, endpoint).toFailure(), reply.status());
    }
    parser = new EventParser(stream.content(), cursor);
  }

  /** Waits for the next event, which may be a heartbeat. */
  EventParser.Event next() throws StreamException {
    try {
      EventParser.Event event = requireNonNull(parser).next();
      connection.limitSilence(SILENCE_MAX_MS);
      return event;
    } catch (IOException e) {
      throw fail(Kind.UNKNOWN, e);
    }
  }

  @Override
  public void close() {
    listening.close();
    connection.close();
  }

  private Connection.Stream send(Request request, int timeoutMs) throws StreamException {
    try {
      Map<String, String> headers = transport.headers("", timeoutMs);
      headers.put("Accept", "text/event-stream");
      return connection.stream(request.path, headers, timeoutMs);
    } catch (IOException e) {
      throw fail(Kind.UNREACHABLE, e);
    }
  }

  /** Returns whether the response comes from the cluster in use. */
  private boolean learnCluster(HttpReply reply, boolean isLastResort) {
    Router router = transport.router;
    return (isLastResort || !router.isForeign(reply)) && router.learnCluster(endpoint, reply);
  }

  private StreamException fail(Kind kind, IOException cause) {
    return new StreamException(kind, Tls.explain(cause, parser == null && endpoint.isSecure()));
  }
}
