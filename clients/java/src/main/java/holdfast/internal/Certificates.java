package holdfast.internal;

import java.io.ByteArrayInputStream;
import java.nio.ByteBuffer;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the certificates in PEM files, however those were joined or indented. */
final class Certificates {
  private static final String LABEL = "(?:TRUSTED |X509 )?CERTIFICATE";

  /** A block that lacks one of its markers also matches, so that it is reported. */
  private static final Pattern BLOCK =
      Pattern.compile(
          "-----BEGIN %1$s-----(?<body>[^-]*)(?<end>-----END %1$s-----)?|END %1$s(?:[^ ]|$)"
              .formatted(LABEL));

  /** The object identifiers of serverAuth and anyExtendedKeyUsage. */
  private static final Set<String> SERVER_PURPOSES = Set.of("2b06010505070301", "551d2500");

  private record Entry(X509Certificate certificate, boolean isTrustedForServers) {}

  /** The readable certificates of a file, and the numbers of the others. */
  private record Bundle(List<Entry> entries, List<Integer> unreadable, boolean isCutOff) {}

  private Certificates() {}

  /** Follows a CA file. It skips an unreadable certificate with a warning. */
  static Supplier<List<X509Certificate>> trustedIn(SettingFile file, Log log) {
    return new Reloader<>(
        List.of(file),
        log,
        (texts, isReload) -> {
          Bundle bundle = parse(texts.get(0));
          if (bundle.entries().isEmpty()) {
            if (isReload || bundle.unreadable().isEmpty()) {
              throw file.invalid("it has no readable PEM certificate");
            }
            log.warn(
                file.setting
                    + " has no readable certificate, so no https:// endpoint is trusted until the"
                    + " file is replaced");
            return List.of();
          }
          if (isReload && bundle.isCutOff()) {
            throw file.invalid("its last certificate is cut off");
          }
          for (int number : bundle.unreadable()) {
            log.warn(
                "certificate " + number + " of " + file.setting + " is unreadable, and is skipped");
          }
          return bundle.entries().stream()
              .filter(Entry::isTrustedForServers)
              .map(Entry::certificate)
              .toList();
        });
  }

  static List<X509Certificate> parseChain(SettingFile file, String text) {
    Bundle bundle = parse(text);
    if (!bundle.unreadable().isEmpty()) {
      throw file.invalid("certificate " + bundle.unreadable().get(0) + " is not valid PEM");
    }
    if (bundle.entries().isEmpty()) {
      throw file.invalid("it has no PEM certificate");
    }
    return bundle.entries().stream().map(Entry::certificate).toList();
  }

  private static Bundle parse(String text) {
    List<Entry> entries = new ArrayList<>();
    List<Integer> unreadable = new ArrayList<>();
    boolean isCutOff = false;
    Matcher block = BLOCK.matcher(text);
    for (int number = 1; block.find(); number++) {
      isCutOff = block.group("body") != null && block.group("end") == null;
      Optional<Entry> entry =
          block.group("end") == null ? Optional.empty() : decode(block.group("body"));
      if (entry.isPresent()) {
        entries.add(entry.get());
      } else {
        unreadable.add(number);
      }
    }
    return new Bundle(entries, unreadable, isCutOff);
  }

  private static Optional<Entry> decode(String body) {
    try {
      byte[] der = Der.fromBase64(body);
      var certificate =
          (X509Certificate)
              CertificateFactory.getInstance("X.509")
                  .generateCertificate(new ByteArrayInputStream(der));
      List<Der> elements = Der.parse(ByteBuffer.wrap(der));
      return Optional.of(
          new Entry(certificate, elements.size() == 1 || allowsServers(elements.get(1))));
    } catch (CertificateException | IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  /**
   * Interprets the trusted and the rejected purposes that OpenSSL appends to a TRUSTED CERTIFICATE.
   */
  private static boolean allowsServers(Der settings) {
    boolean isTrusted = settings.child(Der.SEQUENCE).map(Certificates::listsServers).orElse(true);
    boolean isRejected =
        settings.child(Der.CONTEXT_0).map(Certificates::listsServers).orElse(false);
    return isTrusted && !isRejected;
  }

  private static boolean listsServers(Der purposes) {
    return purposes.children().stream()
        .anyMatch(oid -> SERVER_PURPOSES.contains(HexFormat.of().formatHex(oid.bytes())));
  }
}
