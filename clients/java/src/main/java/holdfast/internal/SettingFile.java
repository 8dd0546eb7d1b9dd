package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** A text file that a setting names. */
final class SettingFile {
  /** Matches an access key, a JWT, or PEM as text or in base64. */
  private static final Pattern SECRET =
      Pattern.compile("hf_\\w{40}|eyJ[\\w-]+\\.eyJ|-----BEGIN|LS0tLS1CRUdJT");

  /**
   * The setting, as messages name it. It includes the path only if the file exists, because a
   * secret may have been given in its place.
   */
  final String setting;

  private final Path path;

  /** The content of a pipe, which can be read only once. */
  private final @Nullable String fixedText;

  SettingFile(String setting, Path path) {
    boolean exists = Files.exists(path);
    boolean looksSecret = SECRET.matcher(path.toString()).find();
    this.setting = exists && !looksSecret ? setting + " " + path : setting;
    this.path = path.toAbsolutePath();
    if (looksSecret && !exists) {
      throw invalid("it must be the name of a file, not its content");
    }
    fixedText = Files.isRegularFile(path) ? null : load();
  }

  String read() {
    return fixedText != null ? fixedText : load();
  }

  IllegalArgumentException invalid(String reason) {
    return new IllegalArgumentException("invalid " + setting + ": " + reason);
  }

  private String load() {
    try {
      byte[] content = Files.readAllBytes(path);
      if (Der.isCertificate(content)) {
        throw invalid(
            "it is a certificate in the binary format DER, not PEM: convert it with openssl x509 -inform der -in FILE -out FILE.pem");
      }
      String text = UTF_8.newDecoder().decode(ByteBuffer.wrap(content)).toString();
      // UTF-16 without a byte order mark can be valid UTF-8, but has NUL bytes.
      if (text.contains("\0")) {
        throw new CharacterCodingException();
      }
      return text.startsWith("\uFEFF") ? text.substring(1) : text;
    } catch (CharacterCodingException _) {
      throw invalid(
          "it is not valid UTF-8: save it as UTF-8 text, not as UTF-16, Latin-1 or a binary format");
    } catch (NoSuchFileException _) {
      throw invalid("there is no such file");
    } catch (AccessDeniedException _) {
      throw invalid("the permission to read it is denied");
    } catch (IOException e) {
      throw invalid(
          "cannot read it: "
              + (e instanceof FileSystemException named ? named.getReason() : e.getMessage()));
    }
  }
}
