package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import holdfast.HoldfastClient;
import holdfast.HoldfastSession;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * Connects the client to the conformance driver, whose protocol is in
 * test/clients/conformance/README.md. It uses the public API, except for JSON and to shift the wall
 * clock.
 */
final class ConformanceAdapter {
  private static final PrintStream OUTPUT = new PrintStream(System.out, true, UTF_8);

  private final Map<String, HoldfastClient> clients = new HashMap<>();
  private final Map<String, ConformanceCell> cells = new HashMap<>();
  private final Map<List<String>, CompletableFuture<HoldfastSession>> sessions =
      new ConcurrentHashMap<>();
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
                    "partitions",
                    "sessions",
                    "sequence",
                    "inspect",
                    "notices",
                    "tryLock",
                    "withLocks",
                    "observe",
                    "watch",
                    "listener",
                    "runInSession",
                    "setMetadata",
                    "view")));
    var adapter = new ConformanceAdapter();
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    input.lines().map(Json::parse).forEach(adapter::obey);
    System.exit(0);
  }

  private static void write(Json line) {
    OUTPUT.println(line);
  }

  /** Writes a report of the cell that a command has started. */
  static void write(Json start, String kind, Json fields) {
    write(fields.put("cell", start.text("cell")).put("report", kind));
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
      HoldfastClient client =
          clients.computeIfAbsent(start.text("endpoint"), endpoint -> newClient(start));
      boolean joinsSession = start.has("session") && !start.text("recipe").equals("runInSession");
      Consumer<HoldfastSession> share =
          session -> sessions.put(sessionKey(start), CompletableFuture.completedFuture(session));
      var cell =
          new ConformanceCell(
              client, joinsSession ? sessionFor(client, start) : null, share, start);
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

  private static List<String> sessionKey(Json start) {
    return List.of(start.text("endpoint"), start.text("session"));
  }

  /** Opens one session for all cells of a client that name it. */
  private CompletableFuture<HoldfastSession> sessionFor(HoldfastClient client, Json start) {
    var session = new CompletableFuture<HoldfastSession>();
    var earlier = sessions.putIfAbsent(sessionKey(start), session);
    if (earlier != null) {
      return earlier;
    }
    Runnable open =
        () -> {
          try {
            session.complete(client.openSession(Duration.ofMillis(start.number("ttlMs"))));
          } catch (InterruptedException | RuntimeException e) {
            session.completeExceptionally(e);
          }
        };
    new Thread(open).start();
    return session;
  }

  private HoldfastClient newClient(Json start) {
    var settings = new Settings();
    settings.wallClock = () -> System.currentTimeMillis() + clockShiftMs.get();
    if (start.has("timeoutMs")) {
      settings.timeout(Duration.ofMillis(start.number("timeoutMs")));
    }
    if (start.text("recipe").equals("listen")) {
      settings.listener(event -> write(start, "heard", ConformanceEvents.describe(event)));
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
