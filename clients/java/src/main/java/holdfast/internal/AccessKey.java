package holdfast.internal;

import java.util.List;
import java.util.regex.Pattern;

/** The sources of the access key or JWT. No message contains a key. */
final class AccessKey {
  static final Credential<String> NONE = _ -> "";

  private static final Pattern VALID = Pattern.compile("hf_\\w+|[\\w-]+\\.[\\w-]+\\.[\\w-]+");
  private static final Pattern CUT_OFF = Pattern.compile("hf_[0-9a-f]{1,12}(_[0-9a-f]{0,63})?");

  private AccessKey() {}

  static Credential<String> of(String text) {
    String key = parse("key (HOLDFAST_KEY)", text);
    return _ -> key;
  }

  static Credential<String> in(SettingFile file, Log log) {
    return new Reloader<>(
        List.of(file),
        log,
        texts -> {
          String key = parse(file.setting, texts.getFirst());
          if (CUT_OFF.matcher(key).matches()) {
            throw file.invalid("it ends in the middle of a key");
          }
          return key;
        });
  }

  static String parse(String setting, String text) {
    String key = text.replace("\uFEFF", "").strip();
    Settings.require(
        VALID.matcher(key).matches(),
        "invalid " + setting + ": it must contain one access key (hf_...) or one JWT");
    return key;
  }
}
