package holdfast.internal;

import java.util.List;
import java.util.function.Supplier;

/**
 * A value that is parsed from files whenever their content changes. While they are missing or
 * invalid, the last valid value stays in use.
 */
final class Reloader<T> implements Supplier<T> {
  interface Parser<T> {
    /**
     * Throws {@link IllegalArgumentException} for invalid content. On a reload, that includes
     * content that looks half-written.
     */
    T parse(List<String> texts, boolean isReload);
  }

  private final List<SettingFile> files;
  private final Parser<T> parser;
  private final Log log;
  private List<String> texts;
  private T value;
  private String lastWarning = "";

  Reloader(List<SettingFile> files, Log log, Parser<T> parser) {
    this.files = files;
    this.parser = parser;
    this.log = log;
    texts = read();
    value = parser.parse(texts, false);
  }

  @Override
  public synchronized T get() {
    try {
      List<String> current = read();
      if (!current.equals(texts)) {
        value = parser.parse(current, true);
        texts = current;
      }
      lastWarning = "";
    } catch (IllegalArgumentException e) {
      String warning = e.getMessage() + "; its previous content stays in use";
      if (!warning.equals(lastWarning)) {
        log.warn(warning);
      }
      lastWarning = warning;
    }
    return value;
  }

  private List<String> read() {
    return files.stream().map(SettingFile::read).toList();
  }
}
