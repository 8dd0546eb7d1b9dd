package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.MatchResult;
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

  /** Follows a CA file. A bundle may contain unrelated CAs that the JDK does not support. */
  static Supplier<List<X509Certificate>> trustedIn(SettingFile file, Log log) {
    return new Reloader<>(
        List.of(file),
        log,
        texts -> {
          List<String> unsupported = new ArrayList<>();
          List<X509Certificate> cas = parse(file, texts.getFirst(), unsupported);
          if (cas.isEmpty()) {
            throw file.invalid(unsupported.getFirst());
          }
          unsupported.forEach(
              problem -> log.warn("ignoring a CA in " + file.setting + ": " + problem));
          return cas;
        });
  }

  /** Returns all certificates in the text, or throws {@link IllegalArgumentException}. */
  static List<X509Certificate> parseChain(SettingFile file, String text) {
    List<String> unsupported = new ArrayList<>();
    List<X509Certificate> chain = parse(file, text, unsupported);
    if (!unsupported.isEmpty()) {
      throw file.invalid(unsupported.getFirst());
    }
    return chain;
  }

  /**
   * Throws for a damaged certificate, and adds the JDK's reasons for rejecting others to a list.
   */
  private static List<X509Certificate> parse(
      SettingFile file, String text, List<String> unsupported) {
    List<String> blocks = BLOCK.matcher(text).results().map(MatchResult::group).toList();
    if (blocks.isEmpty()) {
      throw file.invalid("it has no PEM certificate");
    }
    List<X509Certificate> certificates = new ArrayList<>();
    for (int i = 0; i < blocks.size(); i++) {
      var input = new ByteArrayInputStream(blocks.get(i).getBytes(UTF_8));
      try {
        var factory = CertificateFactory.getInstance("X.509");
        certificates.add((X509Certificate) factory.generateCertificate(input));
      } catch (CertificateException e) {
        if (!isComplete(blocks.get(i))) {
          throw file.invalid(
              "certificate %d is unreadable: it must be a complete CERTIFICATE block %s"
                  .formatted(i + 1, BLOCK_RULE));
        }
        unsupported.add(
            "Java does not support certificate %d (%s)".formatted(i + 1, e.getMessage()));
      }
    }
    return List.copyOf(certificates);
  }

  private static boolean isComplete(String block) {
    try {
      String base64 = block.replaceAll("-----(BEGIN|END) CERTIFICATE-----|\\s", "");
      return Der.isCertificate(Base64.getDecoder().decode(base64));
    } catch (IllegalArgumentException _) {
      return false;
    }
  }
}
