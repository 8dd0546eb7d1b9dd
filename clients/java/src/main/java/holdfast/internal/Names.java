package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLEncoder;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Validates names, and encodes them for URLs. It is public only for the stubs in {@link
 * holdfast.testing}.
 */
public final class Names {
  private static final int LOCKS_MAX = 64;

  private Names() {}

  public static String checkLock(String name) {
    if (name.equals(".") || name.equals("..")) {
      throw new IllegalArgumentException("invalid name: it cannot be \".\" or \"..\"");
    }
    return check("name", name, 512);
  }

  public static List<String> checkMultiLock(Collection<String> names) {
    return checkList("lock", names, LOCKS_MAX);
  }

  static String checkPrefix(String prefix) {
    return prefix.isEmpty() ? prefix : check("prefix", prefix, 512);
  }

  static String check(String kind, String name, int bytesMax) {
    // An unpaired surrogate would be sent as "?", which names something else.
    if (name.isEmpty()
        || name.getBytes(UTF_8).length > bytesMax
        || !UTF_8.newEncoder().canEncode(name)) {
      throw new IllegalArgumentException(
          "invalid %s \"%.80s\": it must be 1 to %s bytes of UTF-8"
              .formatted(kind, name, bytesMax));
    }
    return name;
  }

  /** Returns a copy of a list that has neither too many names nor duplicates. */
  static List<String> checkList(String kind, Collection<String> names, int countMax) {
    Option.checkRange("number of " + kind + "s", names.size(), 1, countMax);
    Set<String> seen = new HashSet<>();
    for (String name : names) {
      if (!seen.add(checkLock(name))) {
        throw new IllegalArgumentException("%s \"%s\" is listed twice".formatted(kind, name));
      }
    }
    return List.copyOf(names);
  }

  static String encode(String name) {
    return URLEncoder.encode(name, UTF_8).replace("+", "%20");
  }

  static String lockPath(String name) {
    return "/v1/locks/" + encode(name);
  }
}
