package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A text file that a setting names. No message has its path, because the setting may be a secret by
 * mistake.
 */
final class SettingFile {
  /** Matches an access key, a JWT, or PEM as text or in base64. */
  private static final Pattern SECRET =
      Pattern.compile("hf_\\w{40}|eyJ[\\w-]+\\.eyJ|-----BEGIN|LS0tLS1CRUdJT");

  final String setting;

  private final Path path;

  /** The content of a pipe, which can be read only once. */
  private final @Nullable String fixedText;

  SettingFile(String setting, Path path) {
    this.setting = setting;
    this.path = path.toAbsolutePath();
    if (SECRET.matcher(path.toString()).find() && !Files.exists(path)) {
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
      byte[] bytes = Files.readAllBytes(path);
      char first = bytes.length < 2 ? 0 : ByteBuffer.wrap(bytes).getChar();
      boolean isUtf16 = first == 0xFEFF || first == 0xFFFE;
      // Files that were joined can have several byte order marks.
      return new String(bytes, isUtf16 ? UTF_16 : UTF_8).replace("\uFEFF", "");
    } catch (NoSuchFileException e) {
      throw invalid("there is no such file");
    } catch (AccessDeniedException e) {
      throw invalid("the permission to read it is denied");
    } catch (IOException e) {
      throw invalid(
          "cannot read it: "
              + (e instanceof FileSystemException named ? named.getReason() : e.getMessage()));
    }
  }
}
