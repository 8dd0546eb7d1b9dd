package holdfast.internal;

import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;

/** The source of the access key or JWT. No message contains a key. */
interface AccessKey {
  AccessKey NONE = patienceMs -> "";
  Pattern VALID = Pattern.compile("hf_\\w+|[\\w-]+\\.[\\w-]+\\.[\\w-]+");
  Pattern CUT_OFF = Pattern.compile("hf_[0-9a-f]{1,12}(_[0-9a-f]{0,63})?");

  /** Returns the current key, or the previous one if that takes too long. */
  String current(long patienceMs) throws IOException;

  static AccessKey of(String text) {
    String key = parse("key (HOLDFAST_KEY)", text);
    return patienceMs -> key;
  }

  static AccessKey in(SettingFile file, Log log) {
    var reloader =
        new Reloader<String>(
            List.of(file),
            log,
            (texts, isReload) -> {
              String key = parse(file.setting, texts.get(0));
              if (isReload && CUT_OFF.matcher(key).matches()) {
                throw file.invalid("the key is cut off");
              }
              return key;
            });
    return patienceMs -> reloader.get();
  }

  static String parse(String setting, String text) {
    String key = text.replace("\uFEFF", "").strip();
    Settings.require(
        VALID.matcher(key).matches(),
        "invalid " + setting + ": it must contain one access key (hf_...) or one JWT");
    return key;
  }
}
