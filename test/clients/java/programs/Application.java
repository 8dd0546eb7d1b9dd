import holdfast.*;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.*;
import org.springframework.context.event.*;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;

/** Runs the guide's Spring Boot recipe, which the test inserts. */
@EnableAutoConfiguration
@Import({HoldfastConfiguration.class, Workers.class, Jobs.class})
public class Application {
  public static void main(String[] args) {
    SpringApplication.run(
        Application.class, "--spring.main.banner-mode=off", "--logging.level.root=error");
  }

  @EventListener(ContextClosedEvent.class)
  void announceShutdown() {
    System.out.println("shutting down");
  }
}

/** A job that first uses the database when stdin ends. */
record Jobs(JdbcTemplate database) {
  /** With CRASH, one partition waits for a pool thread that exits. */
  void consume(Partition partition) throws InterruptedException {
    if (System.getenv("CRASH") != null && partition.partitionNumber() == 0) {
      CompletableFuture.runAsync(() -> System.exit(7)).join();
    }
    partition.awaitStop();
  }

  void report(ScheduledRun run) throws IOException {
    System.out.println("started");
    System.in.readAllBytes();
    run.ensureActive();
    database.update("INSERT INTO shipments VALUES (3)");
    System.out.println("finished");
  }
}

// THE GUIDE'S CODE
