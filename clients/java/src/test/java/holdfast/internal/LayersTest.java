package holdfast.internal;

import static java.util.Objects.requireNonNull;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Checks the sources against the list of layers in package-info.java. */
class LayersTest {
  private static final Path SOURCES = Path.of("src/main/java/holdfast/internal");
  private static final Pattern LAYER = Pattern.compile("<li>\\w+:([^<]+)");
  private static final Pattern CLASS_NAME = Pattern.compile("\\b[A-Z]\\w+");
  private static final Pattern TEXT =
      Pattern.compile("(?s:/\\*.*?\\*/)|//.*|\"(?:\\\\.|[^\"\\\\])*+\"");

  private final Map<String, Integer> layers = new TreeMap<>();

  @BeforeEach
  void readLayers() throws IOException {
    List<MatchResult> listed = LAYER.matcher(read("package-info")).results().toList();
    for (int layer = 0; layer < listed.size(); layer++) {
      for (String name : classesIn(listed.get(layer).group(1))) {
        layers.put(name, layer);
      }
    }
  }

  @Test
  void everyClassHasALayer() throws IOException {
    try (var files = Files.list(SOURCES)) {
      List<String> classes =
          files
              .map(file -> file.getFileName().toString().replace(".java", ""))
              .filter(name -> !name.equals("package-info"))
              .sorted()
              .toList();
      assertEquals(classes, List.copyOf(layers.keySet()));
    }
  }

  @Test
  void onlyTheBuilderUsesAnEarlierLayer() throws IOException {
    Set<String> upwardUses = new TreeSet<>();
    for (String user : layers.keySet()) {
      int own = requireNonNull(layers.get(user));
      for (String used : classesIn(TEXT.matcher(read(user)).replaceAll(""))) {
        if (layers.getOrDefault(used, own) < own) {
          upwardUses.add(user + " uses " + used);
        }
      }
    }
    assertEquals(Set.of("Settings uses DefaultClient", "Settings uses Engine"), upwardUses);
  }

  private static String read(String name) throws IOException {
    return Files.readString(SOURCES.resolve(name + ".java"));
  }

  private static List<String> classesIn(String text) {
    return CLASS_NAME.matcher(text).results().map(MatchResult::group).toList();
  }
}
