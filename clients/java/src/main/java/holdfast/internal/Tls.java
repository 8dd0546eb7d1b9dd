package holdfast.internal;

import java.io.IOException;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/**
 * Secures new connections with the current CAs and client certificate, and explains failed
 * handshakes.
 */
final class Tls {
  static final String CLIENT_CERTIFICATE_ADVICE =
      "the gateway may require a valid client certificate: check clientCertFile "
          + "(HOLDFAST_CLIENT_CERT_FILE, which needs HOLDFAST_PRESENT_CLIENT_CERT=true)";

  // The JDK reports these causes only as text.
  private static final Pattern WRONG_NAME =
      Pattern.compile("No subject alternative|No name matching");
  private static final Pattern UNTRUSTED = Pattern.compile("PKIX path|trustAnchors");
  private static final Pattern REJECTED =
      Pattern.compile(
          "Received fatal alert: (\\w*certificate|unknown_ca|handshake_failure|decrypt_error)");

  /** The JDK is often still writing when a gateway rejects it, and then never reads the alert. */
  private static final Pattern RESET = Pattern.compile("Broken pipe|Connection reset");

  private interface ContextSource {
    SSLContext get() throws GeneralSecurityException, IOException;
  }

  private final ContextSource contexts;

  private Tls(ContextSource contexts) {
    this.contexts = contexts;
  }

  static Tls of(SSLContext context) {
    return new Tls(() -> context);
  }

  static Tls of(
      @Nullable Supplier<List<X509Certificate>> cas,
      @Nullable Supplier<ClientCertificate> certificate) {
    if (cas == null && certificate == null) {
      return new Tls(SSLContext::getDefault);
    }
    var cache = new ContextCache();
    return new Tls(() ->
        cache.get(
            new Material(
                cas == null ? null : cas.get(), certificate == null ? null : certificate.get())));
  }

  /**
   * Loads the JDK's TLS classes and trust store, which can take seconds, so that no call spends its
   * timeout on that.
   */
  void initialize() {
    try {
      contexts.get().createSSLEngine();
    } catch (GeneralSecurityException | IOException e) {
      throw new IllegalArgumentException("the JVM's TLS configuration is invalid", e);
    }
  }

  Socket handshake(Socket plain, Endpoint endpoint) throws IOException {
    try {
      var socket =
          (SSLSocket)
              contexts
                  .get()
                  .getSocketFactory()
                  .createSocket(plain, endpoint.host(), endpoint.port(), true);
      SSLParameters parameters = socket.getSSLParameters();
      parameters.setEndpointIdentificationAlgorithm("HTTPS");
      // The JDK omits a name without a dot, by which a gateway may choose its certificate.
      if (endpoint.host().matches("[a-z][a-z0-9-]*")) {
        parameters.setServerNames(List.of(new SNIHostName(endpoint.host())));
      }
      socket.setSSLParameters(parameters);
      socket.startHandshake();
      // The JDK does not check the dates of a certificate that is itself a trust anchor.
      ((X509Certificate) socket.getSession().getPeerCertificates()[0]).checkValidity();
      return socket;
    } catch (GeneralSecurityException e) {
      throw new SSLException(e);
    }
  }

  /** Describes the failure of a connection, with advice if it is about a certificate. */
  static String explain(Throwable failure, boolean isFirstUseOfTls) {
    String message = failure.getClass().getSimpleName() + ": " + failure.getMessage();
    if (Causes.of(failure).anyMatch(CertificateExpiredException.class::isInstance)) {
      return "the server's certificate has expired";
    } else if (Causes.of(failure).anyMatch(CertificateNotYetValidException.class::isInstance)) {
      return "the server's certificate is not valid yet";
    } else if (WRONG_NAME.matcher(message).find()) {
      return "the server's certificate does not match the endpoint (" + message + ")";
    } else if (UNTRUSTED.matcher(message).find()) {
      return "the server's certificate is not trusted: set caFile (HOLDFAST_CA_FILE) to its CA ("
          + message
          + ")";
    } else if (REJECTED.matcher(message).find()
        || (isFirstUseOfTls && RESET.matcher(message).find())) {
      return message + "; " + CLIENT_CERTIFICATE_ADVICE;
    }
    return message;
  }

  /** The content of the PEM files. Without CAs, the JVM's trust store applies. */
  private record Material(
      @Nullable List<X509Certificate> cas, @Nullable ClientCertificate certificate) {
    SSLContext toContext() throws GeneralSecurityException, IOException {
      var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trust.init(cas == null ? null : toTrustStore(cas));
      var context = SSLContext.getInstance("TLS");
      context.init(
          certificate == null ? null : new KeyManager[] {certificate},
          trust.getTrustManagers(),
          null);
      return context;
    }

    private static KeyStore toTrustStore(List<X509Certificate> cas)
        throws GeneralSecurityException, IOException {
      var store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      for (X509Certificate ca : cas) {
        store.setCertificateEntry("ca-" + store.size(), ca);
      }
      return store;
    }
  }

  /** Creates a new context after each change, so that no session from before it is resumed. */
  private static final class ContextCache {
    private @Nullable Material material;
    private @Nullable SSLContext context;

    synchronized SSLContext get(Material current) throws GeneralSecurityException, IOException {
      if (context == null || !current.equals(material)) {
        context = current.toContext();
        material = current;
      }
      return context;
    }
  }
}
