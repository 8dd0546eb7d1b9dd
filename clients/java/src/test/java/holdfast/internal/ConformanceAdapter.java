package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import holdfast.HoldfastClient;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Connects the client to the conformance driver, whose protocol is in
 * test/conformance/external/README.md. It uses the public API, except for JSON and to shift the
 * wall clock.
 */
final class ConformanceAdapter {
  private static final PrintStream OUTPUT = new PrintStream(System.out, true, UTF_8);

  private final Map<String, HoldfastClient> clients = new HashMap<>();
  private final Map<String, ConformanceCell> cells = new HashMap<>();
  private final AtomicLong clockShiftMs = new AtomicLong();

  public static void main(String[] args) throws IOException {
    write(
        new Json()
            .put("recipes", List.of("acquire", "withLock", "once", "lead"))
            .put(
                "features",
                List.of(
                    "endpoints",
                    "keyFile",
                    "shiftClock",
                    "environment",
                    "closeInside",
                    "schedule",
                    "partitions")));
    var adapter = new ConformanceAdapter();
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    input.lines().map(Json::parse).forEach(adapter::obey);
    System.exit(0);
  }

  static void write(Json line) {
    OUTPUT.println(line);
  }

  private void obey(Json command) {
    switch (command.text("command")) {
      case "start" -> start(command);
      case "shiftClock" -> clockShiftMs.addAndGet(command.number("byMs"));
      default -> requireNonNull(cells.get(command.text("cell"))).obey(command);
    }
  }

  private void start(Json start) {
    try {
      var cell =
          new ConformanceCell(
              clients.computeIfAbsent(start.text("endpoint"), endpoint -> newClient(start)), start);
      cells.put(start.text("cell"), cell);
      new Thread(cell::run).start();
    } catch (IllegalArgumentException e) {
      write(
          new Json()
              .put("cell", start.text("cell"))
              .put("report", "settled")
              .put("code", "invalid_option")
              .put("message", e.getMessage()));
    }
  }

  private HoldfastClient newClient(Json start) {
    var settings = new Settings();
    settings.wallClock = () -> System.currentTimeMillis() + clockShiftMs.get();
    if (start.has("timeoutMs")) {
      settings.timeout(Duration.ofMillis(start.number("timeoutMs")));
    }
    if (start.has("endpoints")) {
      settings.endpoints(start.texts("endpoints"));
    }
    if (start.has("keyFile")) {
      settings.keyFile(Path.of(start.text("keyFile")));
    } else if (start.has("key")) {
      settings.key(start.text("key"));
    }
    return settings.build();
  }
}
