package holdfast.internal;

import static java.util.Objects.requireNonNullElse;

import java.net.InetAddress;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The URL of a node or a gateway. An IPv6 host has its brackets, and the path prefix may be empty.
 */
record Endpoint(boolean isSecure, String host, int port, String prefix) {
  private static final Pattern URL =
      Pattern.compile(
          "(?:(?<scheme>https?)://)?(?<host>[\\w.-]+|\\[[\\da-f:.]+])(?::(?<port>\\d{1,5}))?"
              + "(?<prefix>(?:/(?!\\.\\.?(?:/|$))[\\w.~%:+-]+)*)/?",
          Pattern.CASE_INSENSITIVE);

  private static final Pattern LOCALHOST = Pattern.compile("(.+\\.)?localhost");

  /**
   * Parses URLs that are separated by commas, semicolons or white space.
   *
   * @param secret names what the client would expose over plain HTTP, or is empty
   */
  static List<Endpoint> parseAll(String list, boolean hasCa, String secret) {
    if (list.contains("@")) {
      throw new IllegalArgumentException(
          "an endpoint cannot have a user name or password: set key or HOLDFAST_KEY");
    }
    // If any entry uses TLS, those without a scheme must not send the key in clear text.
    String scheme = hasCa || list.toLowerCase(Locale.ROOT).contains("https://") ? "https" : "http";
    List<Endpoint> endpoints =
        Stream.of(list.split("[,;\\s]+"))
            .filter(url -> !url.isEmpty())
            .map(url -> parseConfigured(url, scheme, secret))
            .distinct()
            .toList();
    if (endpoints.isEmpty()) {
      throw new IllegalArgumentException("no endpoints: set endpoints or HOLDFAST_ENDPOINTS");
    }
    return endpoints;
  }

  /** Returns nothing if the URL is invalid, or has neither a scheme nor a port. */
  static Optional<Endpoint> parse(String url, String defaultScheme) {
    Matcher parts = URL.matcher(url);
    if (!parts.matches() || (parts.group("scheme") == null && parts.group("port") == null)) {
      return Optional.empty();
    }
    boolean isSecure =
        requireNonNullElse(parts.group("scheme"), defaultScheme).equalsIgnoreCase("https");
    int port =
        parts.group("port") == null ? defaultPort(isSecure) : Integer.parseInt(parts.group("port"));
    if (port < 1 || port > 65_535) {
      return Optional.empty();
    }
    return Optional.of(
        new Endpoint(
            isSecure, parts.group("host").toLowerCase(Locale.ROOT), port, parts.group("prefix")));
  }

  /** Omits the default port, with which some proxies do not match the host. */
  String authority() {
    return port == defaultPort(isSecure) ? host : host + ":" + port;
  }

  @Override
  public String toString() {
    return (isSecure ? "https://" : "http://") + authority() + prefix;
  }

  private static Endpoint parseConfigured(String url, String defaultScheme, String secret) {
    Optional<Endpoint> endpoint = parse(url, defaultScheme);
    if (endpoint.isEmpty()) {
      String withoutSecrets = url.replaceFirst("(?<=[?#]|hf_).*", "...");
      throw new IllegalArgumentException(
          "invalid endpoint \"%.60s\": write a URL like http://10.0.0.1:7100"
              .formatted(withoutSecrets));
    }
    if (endpoint.get().prefix.endsWith("/v1")) {
      throw new IllegalArgumentException(
          "invalid endpoint " + url + ": remove /v1, which the client adds itself");
    }
    boolean isClearTextByOmission = !endpoint.get().isSecure() && !url.contains("://");
    if (isClearTextByOmission && !secret.isEmpty() && !endpoint.get().isLoopback()) {
      throw new IllegalArgumentException(
          ("the endpoint \"%1$s\" has no scheme, and %2$s would be sent in clear text: "
                  + "write https://%1$s, or http://%1$s on a trusted network")
              .formatted(url, secret));
    }
    return endpoint.get();
  }

  /** Resolves no name, because its address can change. */
  private boolean isLoopback() {
    try {
      return InetAddress.ofLiteral(host).isLoopbackAddress();
    } catch (IllegalArgumentException _) {
      return LOCALHOST.matcher(host).matches();
    }
  }

  private static int defaultPort(boolean isSecure) {
    return isSecure ? 443 : 80;
  }
}
