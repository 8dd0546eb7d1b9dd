package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.util.Map;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.HttpEntity;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.DefaultConnectionReuseStrategy;
import org.apache.hc.core5.http.impl.io.DefaultBHttpClientConnection;
import org.apache.hc.core5.http.io.entity.ByteArrayEntity;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.apache.hc.core5.http.protocol.HttpCoreContext;
import org.apache.hc.core5.io.Closer;
import org.apache.hc.core5.util.Timeout;
import org.jspecify.annotations.Nullable;

/**
 * An HTTP/1.1 connection, which carries one request at a time. Any thread may close it, which ends
 * a blocked call.
 *
 * <p>The JDK's {@code HttpClient} would not do. It cannot reserve a connection for renewals, choose
 * between an old connection and a new one, or try a host's next IP address.
 */
final class Connection implements AutoCloseable {
  static final int CONNECT_TIMEOUT_MS = 20_000;
  private static final int BODY_BYTES_MAX = 16 << 20;
  private static final int PROBLEM_BYTES_MAX = 65_536;

  /** Each waiter has a connection with three buffers, whose default size would cost it 96 KiB. */
  private static final Http1Config LIMITS =
      Http1Config.custom()
          .setBufferSize(2048)
          .setMaxLineLength(65_536)
          .setMaxHeaderCount(200)
          .build();

  /** The response to a request for events. The reply has a body only if it is an error. */
  record Stream(HttpReply reply, InputStream content) {}

  private final Endpoint endpoint;
  private final Resolver resolver;
  private final Tls tls;
  private final DefaultBHttpClientConnection http = new DefaultBHttpClientConnection(LIMITS);
  private final Cancellation closed = new Cancellation();
  private volatile @Nullable InetAddress ip;

  Connection(Endpoint endpoint, Resolver resolver, Tls tls) {
    this.endpoint = endpoint;
    this.resolver = resolver;
    this.tls = tls;
  }

  @Nullable InetAddress ip() {
    return ip;
  }

  boolean isConnected() {
    return http.isOpen() && !closed.isCanceled();
  }

  void connect() throws IOException {
    connect(CONNECT_TIMEOUT_MS);
  }

  private void connect(int timeoutMs) throws IOException {
    Socket socket = dial(timeoutMs);
    socket.setTcpNoDelay(true);
    socket.setSoTimeout(timeoutMs);
    http.bind(endpoint.isSecure() ? tls.handshake(socket, endpoint) : socket);
    socket.setSoTimeout(0);
  }

  HttpReply exchange(String method, String path, Map<String, String> headers, @Nullable Json body)
      throws IOException {
    ClassicHttpResponse response = send(method, path, headers, body);
    byte[] content = readBody(response);
    if (content.length == BODY_BYTES_MAX) {
      throw new ResponseTooLargeException(response.getCode(), BODY_BYTES_MAX);
    }
    if (!DefaultConnectionReuseStrategy.INSTANCE.keepAlive(
        null, response, HttpCoreContext.create())) {
      close();
    }
    return toReply(response, content);
  }

  /** Connects, and requests server-sent events. Each step fails after the timeout. */
  Stream stream(String path, Map<String, String> headers, int timeoutMs) throws IOException {
    connect(timeoutMs);
    limitSilence(timeoutMs);
    ClassicHttpResponse response = send("GET", path, headers, null);
    InputStream content = contentOf(response);
    boolean isError = response.getCode() != 200;
    byte[] problem = isError ? content.readNBytes(PROBLEM_BYTES_MAX) : new byte[0];
    return new Stream(toReply(response, problem), content);
  }

  /** Makes a read fail if it gets no byte for this long. */
  void limitSilence(int silenceMaxMs) {
    http.setSocketTimeout(Timeout.ofMilliseconds(silenceMaxMs));
  }

  @Override
  public void close() {
    closed.cancel(StopReason.CLOSED);
  }

  /** Tries each IP address until one accepts the connection. */
  private Socket dial(int timeoutMs) throws IOException {
    IOException failure = null;
    for (InetAddress candidate : resolver.resolve()) {
      var socket = new Socket(Proxy.NO_PROXY);
      // Closing the plain socket never blocks, unlike closing its TLS layer.
      closed.onCancel(_ -> Closer.closeQuietly(socket));
      try {
        ip = candidate;
        socket.connect(new InetSocketAddress(candidate, endpoint.port()), timeoutMs);
        return socket;
      } catch (IOException e) {
        failure = e;
      }
    }
    throw requireNonNull(failure);
  }

  private ClassicHttpResponse send(
      String method, String path, Map<String, String> headers, @Nullable Json body)
      throws IOException {
    var request = new BasicClassicHttpRequest(method, null, null, endpoint.prefix() + path);
    request.addHeader("Host", endpoint.authority());
    headers.forEach(request::addHeader);
    if (body != null) {
      byte[] content = body.toString().getBytes(UTF_8);
      request.addHeader("Content-Type", "application/json");
      request.addHeader("Content-Length", content.length);
      request.setEntity(new ByteArrayEntity(content, null));
    }
    try {
      http.sendRequestHeader(request);
      http.sendRequestEntity(request);
      http.flush();
      return receive();
    } catch (HttpException e) {
      throw new IOException("the response is not valid HTTP", e);
    }
  }

  private ClassicHttpResponse receive() throws IOException, HttpException {
    ClassicHttpResponse response = http.receiveResponseHeader();
    // A proxy may send informational responses first.
    while (response.getCode() < 200) {
      response = http.receiveResponseHeader();
    }
    if (response.getCode() != 204 && response.getCode() != 304) {
      http.receiveResponseEntity(response);
    }
    return response;
  }

  /** Uses the declared length, because the JDK would otherwise allocate 16 KiB for each body. */
  private static byte[] readBody(ClassicHttpResponse response) throws IOException {
    HttpEntity entity = response.getEntity();
    long length = entity == null ? 0 : entity.getContentLength();
    int bytesMax = length < 0 ? BODY_BYTES_MAX : (int) Math.min(length, BODY_BYTES_MAX);
    return contentOf(response).readNBytes(bytesMax);
  }

  private static HttpReply toReply(ClassicHttpResponse response, byte[] content) {
    String text = new String(content, UTF_8);
    return new HttpReply(
        response.getCode(), name -> headerOf(response, name), text, Json.parse(text));
  }

  private static String headerOf(ClassicHttpResponse response, String name) {
    Header header = response.getLastHeader(name);
    return header == null ? "" : header.getValue();
  }

  private static InputStream contentOf(ClassicHttpResponse response) throws IOException {
    HttpEntity entity = response.getEntity();
    return entity == null ? InputStream.nullInputStream() : entity.getContent();
  }
}
