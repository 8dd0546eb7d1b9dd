package holdfast.internal;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** The headers that an application adds for a gateway. No message contains a value. */
final class ExtraHeaders {
  private static final Pattern NAME = Pattern.compile("[\\w!#$%&'*+.^`|~-]+");
  private static final Pattern VALUE = Pattern.compile("[ -~]*");
  private static final Pattern RESERVED =
      Pattern.compile(
          "host|connection|upgrade|content-(length|type)|(transfer|accept)-encoding|holdfast-.*",
          Pattern.CASE_INSENSITIVE);

  private ExtraHeaders() {}

  static Credential<Map<String, String>> of(
      List<Map.Entry<String, String>> entries, boolean hasKey) {
    Map<String, String> headers = check("header", entries, hasKey);
    return _ -> headers;
  }

  static Credential<Map<String, String>> of(String text, boolean hasKey) {
    Map<String, String> headers = parse("HOLDFAST_HEADERS", text, hasKey);
    return _ -> headers;
  }

  static Credential<Map<String, String>> in(SettingFile file, boolean hasKey, Log log) {
    return new Reloader<>(
        List.of(file),
        log,
        texts -> {
          Map<String, String> headers = parse(file.setting, texts.getFirst(), hasKey);
          if (headers.isEmpty()) {
            throw file.invalid("it contains no header");
          }
          return headers;
        });
  }

  private static Map<String, String> parse(String setting, String text, boolean hasKey) {
    List<Map.Entry<String, String>> entries = new ArrayList<>();
    for (String line : text.lines().toList()) {
      if (!line.isBlank() && !line.strip().startsWith("#")) {
        String[] parts = line.strip().split(":", 2);
        Settings.require(
            parts.length == 2,
            "invalid " + setting + ": each line must have the form \"Name: value\"");
        entries.add(Map.entry(parts[0], parts[1].strip()));
      }
    }
    return check(setting, entries, hasKey);
  }

  private static Map<String, String> check(
      String setting, List<Map.Entry<String, String>> entries, boolean hasKey) {
    Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    String invalid = "invalid " + setting + ": ";
    for (var entry : entries) {
      String name = entry.getKey();
      Settings.require(
          NAME.matcher(name).matches(),
          invalid + "a name must be an HTTP token, without spaces or a colon");
      Settings.require(
          !RESERVED.matcher(name).matches(), invalid + "the client sets " + name + " itself");
      Settings.require(
          !(hasKey && name.equalsIgnoreCase("Authorization")),
          invalid + "the client sends its key as Authorization, so a gateway needs another header");
      Settings.require(
          VALUE.matcher(entry.getValue()).matches(),
          invalid + "the value of " + name + " must be ASCII without control characters");
      Settings.require(!headers.containsKey(name), invalid + name + " is given twice");
      headers.put(name, entry.getValue());
    }
    return headers;
  }
}
