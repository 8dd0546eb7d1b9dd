package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.HoldfastClient;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Mistakes in code. The connection cases of the conformance suite cover variables and files. */
class ValidationTest {
  private static Settings settings() {
    return new Settings(Map.of("HOLDFAST_ENDPOINTS", "http://holdfast.invalid"));
  }

  private static void assertRejected(String expected, Executable mistake) {
    String message = assertThrows(IllegalArgumentException.class, mistake).toString();
    assertTrue(message.contains(expected), message);
    assertFalse(message.contains("secret"), message);
  }

  @Test
  void invalidOptionsAreRejectedAtOnce() {
    try (HoldfastClient client = settings().build()) {
      assertRejected("name", () -> client.mutex(".."));
      assertRejected("UTF-8", () -> client.mutex("\uD800"));
      assertRejected("twice", () -> client.multiLock("a", "a"));
      assertRejected("TTL", () -> client.mutex("a").withTtl(ChronoUnit.FOREVER.getDuration()));
      assertRejected("permits", () -> client.semaphore("a", 2).withPermits(3));
      assertRejected("partitions", () -> client.partitionGroup("a", 0));
      assertRejected(
          "IANA", () -> client.scheduledJob("a", "@daily").withTimeZone(ZoneOffset.ofHours(2)));
    }
  }

  @Test
  void invalidSettingsAreRejectedWithoutTheirSecrets() {
    assertRejected("HOLDFAST_ENDPOINTS", new Settings(Map.of())::build);
    assertRejected("password", settings().endpoints("http://me:secret@a")::build);
    assertRejected("endpoint", settings().endpoints("http://a?key=secret")::build);
    assertRejected("access key", settings().key("secret")::build);
    assertRejected("only one", settings().key("hf_secret").keySupplier(() -> "hf_secret")::build);
    assertRejected("X-Token", settings().header("X-Token", "secret\r\nHost: b")::build);
    assertRejected("https://", settings().clientCertFile(Path.of("client.pem"))::build);
    assertRejected("is not set", settings().clientKeyFile(Path.of("client.key"))::build);
  }

  @Test
  void endpointWithoutASchemeUsesTlsIfAnotherDoes() {
    assertEquals(
        "[https://a/Locks, https://[::1]:7100]",
        Endpoint.parseAll(
                " HTTPS://A:443/Locks/;\n[::1]:7100,", /* hasCa= */ false, /* secret= */ "")
            .toString());
  }

  @Test
  void endpointWithoutASchemeUsesTlsIfTheClientHasACa() throws Exception {
    for (Settings each :
        List.of(
            settings().caFile(Path.of("ca.pem")),
            settings().sslContext(SSLContext.getDefault()),
            new Settings(Map.of("HOLDFAST_CA_FILE", "ca.pem")))) {
      each.endpoints("a.invalid:7100", "localhost:7100", "http://b.invalid:7100");
      assertEquals(
          "[https://a.invalid:7100, https://localhost:7100, http://b.invalid:7100]",
          each.parseEndpoints("the access key").toString());
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "a.invalid:1",
        "192.0.2.1:1",
        "[2001:db8::1]:1",
        "127.0.0.1.invalid:1",
        "localhost.invalid:1"
      })
  void keyIsNotSentInClearTextByOmission(String endpoint, @TempDir Path directory)
      throws IOException {
    Path keyFile = Files.writeString(directory.resolve("key"), "hf_secret");
    for (Settings each :
        List.of(
            settings().key("hf_secret"),
            settings().keyFile(keyFile),
            settings().keySupplier(() -> "hf_secret"),
            new Settings(Map.of("HOLDFAST_KEY", "hf_secret")))) {
      assertRejected(
          "write https://%1$s, or http://%1$s on a trusted network".formatted(endpoint),
          each.endpoints("http://b.invalid", endpoint)::build);
    }
    settings().endpoints(endpoint).build().close();
    settings().key("hf_secret").endpoints("http://" + endpoint).build().close();
  }

  @Test
  void extraHeadersAreNotSentInClearTextByOmission(@TempDir Path directory) throws IOException {
    Path file = Files.writeString(directory.resolve("headers"), "X-Api-Key: secret");
    for (Settings each :
        List.of(
            settings().header("X-Api-Key", "secret"),
            settings().header("authorization", "Bearer secret"),
            new Settings(Map.of("HOLDFAST_HEADERS", "X-Api-Key: secret")),
            new Settings(Map.of("HOLDFAST_HEADERS_FILE", file.toString())))) {
      assertRejected(
          "has no scheme, and the extra headers would be sent in clear text",
          each.endpoints("a.invalid:1")::build);
      each.endpoints("http://a.invalid:1", "localhost:1").build().close();
    }
  }

  @Test
  void keyNeedsNoSchemeOnLoopback() {
    Settings local = settings().key("hf_secret");
    local
        .endpoints("LocalHost:1", "a.localhost:1", "127.8.9.1:1", "[::1]:1", "[0:0::1]:1")
        .build()
        .close();
  }

  private static Settings withCertificate(String file, String optIn) {
    return new Settings(
        Map.of(
            "HOLDFAST_ENDPOINTS",
            "https://127.0.0.1",
            "HOLDFAST_CLIENT_CERT_FILE",
            file,
            "HOLDFAST_PRESENT_CLIENT_CERT",
            optIn));
  }

  @Test
  void optInForAClientCertificateHasTheUsualSpellings() {
    for (String on : List.of("TRUE", "yes", "1")) {
      assertRejected("no such file", withCertificate("missing.pem", on)::build);
    }
    try (var log = new LogCapture()) {
      for (String off : List.of("False", "no", "0", "ture")) {
        withCertificate("missing.pem", off).build().close();
      }
      assertEquals(1, log.count("are ignored"));
    }
  }

  @Test
  void demandForACertificateNamesTheOptIn() {
    var alert = new IOException("Received fatal alert: certificate_required");
    assertTrue(Tls.explain(alert, true).contains("HOLDFAST_PRESENT_CLIENT_CERT"));
  }

  @Test
  void keyThatIsGivenAsAFileNameIsNotQuoted() {
    for (String key :
        List.of("-----BEGIN secret", "MIIsecret", "secret".repeat(999), "0\0secret")) {
      assertRejected("HOLDFAST_CLIENT_CERT_FILE", withCertificate(key, "true")::build);
    }
  }
}
