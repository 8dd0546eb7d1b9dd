package workers;

import holdfast.HoldfastClient;
import holdfast.Worker;
import java.time.Duration;
import java.util.List;
import org.springframework.context.SmartLifecycle;
import org.springframework.stereotype.Component;

/** Starts the job and the partitions, and stops them before Spring closes the database. */
@Component
class Workers implements SmartLifecycle {
  private final HoldfastClient client;
  private final Jobs jobs;
  private volatile List<Worker> workers = List.of();

  Workers(HoldfastClient client, Jobs jobs) {
    this.client = client;
    this.jobs = jobs;
  }

  @Override
  public void start() {
    Worker reports = client.scheduledJob("report", "30 2 * * *")
        .withMaxAttempts(8)
        .withDrain(Duration.ofMinutes(10))
        .withCatchUp(Duration.ofHours(1))
        .withMaxHold(Duration.ofHours(1))
        .start(jobs::report);
    workers = List.of(reports, client.partitionGroup("orders", 12).start(jobs::consume));
    for (Worker worker : workers) {
      // If an error ends a worker, the process fails. Exiting in this thread could block Spring's shutdown.
      worker.termination().exceptionally(error -> {
        new Thread(() -> System.exit(1)).start();
        return null;
      });
    }
  }

  @Override
  public void stop() {
    workers.forEach(Worker::stop);
    workers.forEach(Worker::close); // Waits for the current run and batches.
  }

  @Override
  public boolean isRunning() {
    return workers.stream().anyMatch(Worker::isRunning);
  }
}
