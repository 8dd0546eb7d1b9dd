// The workload of all-clients.release.test.ts in Java.
import holdfast.DistributedLock;
import holdfast.HoldfastClient;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;

public class Workload {
  public static void main(String[] args) throws Exception {
    String name = args[0];
    Duration ttl = Duration.ofSeconds(Long.parseLong(args[1]));
    try (var client = HoldfastClient.create()) {
      DistributedLock turns = client.mutex("turn").withTtl(ttl);
      client.mutex(name).withTtl(ttl).runLocked(own -> takeTurns(name, turns));
    }
  }

  static void takeTurns(String name, DistributedLock turns) throws Exception {
    while (!Files.exists(Path.of("stop"))) {
      turns.runLocked(
          turn -> {
            record(name, "enters", turn.writingToken());
            Thread.sleep(100);
            record(name, "leaves", turn.writingToken());
          });
    }
  }

  static void record(String name, String event, long token) throws IOException {
    String line = name + " " + event + " " + token + "\n";
    Files.writeString(Path.of("ledger"), line, StandardOpenOption.APPEND);
  }
}
