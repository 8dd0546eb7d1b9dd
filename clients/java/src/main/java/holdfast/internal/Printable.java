package holdfast.internal;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Keeps text from other programs, such as the reason for a revocation, from adding lines or
 * terminal sequences to a log. It is public only for {@link holdfast.HoldfastException}.
 */
public final class Printable {
  /** Control characters, line separators and the marks that change the direction of text. */
  private static final Pattern UNPRINTABLE =
      Pattern.compile("[\\p{Cc}\\p{Zl}\\p{Zp}\\u061c\\u200e\\u200f\\u202a-\\u202e\\u2066-\\u2069]");

  private Printable() {}

  /** Returns the text with Unicode escapes in place of such characters. */
  public static String escape(String text) {
    return UNPRINTABLE
        .matcher(text)
        .replaceAll(
            match -> Matcher.quoteReplacement("\\u%04x".formatted((int) match.group().charAt(0))));
  }
}
