package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads the certificates in PEM files. The JDK gets one block at a time, because in a whole file it
 * skips some damaged ones silently, and rejects a private key.
 */
final class Certificates {
  static final String BLOCK_RULE =
      "with BEGIN and END on lines of their own, without indentation or a byte order mark";

  /**
   * Also matches a marker outside a well-formed block, which then fails to load. The JDK would read
   * a block without line breaks, which the other clients reject.
   */
  private static final Pattern BLOCK =
      Pattern.compile(
          "(?m)^-----BEGIN CERTIFICATE-----[^-]*^-----END CERTIFICATE-----|CERTIFICATE-----");

  private Certificates() {}

  /** Follows a CA file. */
  static Supplier<List<X509Certificate>> trustedIn(SettingFile file, Log log) {
    return new Reloader<>(List.of(file), log, texts -> parse(file, texts.getFirst()));
  }

  /** Returns all certificates in the text, or throws {@link IllegalArgumentException}. */
  static List<X509Certificate> parse(SettingFile file, String text) {
    List<X509Certificate> certificates = new ArrayList<>();
    Matcher block = BLOCK.matcher(text);
    while (block.find()) {
      var input = new ByteArrayInputStream(block.group().getBytes(UTF_8));
      try {
        var factory = CertificateFactory.getInstance("X.509");
        certificates.add((X509Certificate) factory.generateCertificate(input));
      } catch (CertificateException _) {
        throw file.invalid(
            "certificate %d is unreadable: it must be a complete CERTIFICATE block %s"
                .formatted(certificates.size() + 1, BLOCK_RULE));
      }
    }
    if (certificates.isEmpty()) {
      throw file.invalid("it has no PEM certificate");
    }
    return List.copyOf(certificates);
  }
}
