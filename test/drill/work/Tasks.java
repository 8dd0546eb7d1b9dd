import holdfast.Partition;
import holdfast.ScheduledRun;
import java.io.FileWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** The work of the Java recipe. ../ledger.ts describes what it records. */
class Tasks {
  static void report(ScheduledRun run) throws IOException {
    record("started", run.runName());
    try {
      while (Files.exists(Path.of("hold"))) {
        Thread.sleep(100);
      }
      record("finished", run.runName());
    } catch (InterruptedException e) {
      record("interrupted", run.runName());
    }
  }

  static void consume(Partition partition) throws IOException, InterruptedException {
    record("took", partition.partitionName());
    try {
      Thread.sleep(Long.MAX_VALUE);
    } finally {
      Thread.sleep(200);
      record("left", partition.partitionName());
    }
  }

  private static void record(String event, String subject) throws IOException {
    try (var ledger = new FileWriter("ledger", true)) {
      ledger.write(System.getenv("REPLICA") + " " + event + " " + subject + "\n");
    }
  }
}
