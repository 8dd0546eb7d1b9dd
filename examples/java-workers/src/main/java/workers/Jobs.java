package workers;

import holdfast.Partition;
import holdfast.ScheduledRun;
import java.io.IOException;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.stereotype.Component;

/** The application's work. A retry repeats the same invoice IDs, so it bills nothing twice. */
@Component
class Jobs {
  private static final Logger LOG = LoggerFactory.getLogger(Jobs.class);

  private final Billing billing;

  Jobs(Billing billing) {
    this.billing = billing;
  }

  void report(ScheduledRun run) throws IOException, InterruptedException {
    for (String customer : List.of("acme", "globex", "initech")) {
      billing.bill(run, "report/" + run.runName() + "/" + customer);
      LOG.info("has billed {} for the report", customer);
    }
  }

  void consume(Partition partition) throws IOException, InterruptedException {
    int number = partition.partitionNumber();
    LOG.info("consumes partition {} with fencing token {}", number, partition.token());
    // A real consumer would read its orders from a queue or a table.
    for (int order = 1; partition.isActive(); order++) {
      billing.bill(partition, "orders/" + number + "/" + order);
    }
  }
}
