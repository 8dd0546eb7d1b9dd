package workers;

import holdfast.*;
import java.sql.SQLException;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/** The four uses of the Java client, for any transaction. */
record Jobs(Jobs.Transaction transaction) {
  interface Transaction {
    void bill(Grant grant, String invoice) throws Exception;
  }

  void report(Grant grant) throws Exception {
    String invoice = grant instanceof ScheduledRun run ? run.runName() : UUID.randomUUID().toString();
    Ledger.CURRENT_WORK.set(invoice + " " + grant.lockName() + " " + grant.token());
    Ledger.record("started");
    try {
      while (grant instanceof ScheduledRun && Ledger.isSet("hold")) {
        Thread.sleep(100);
      }
    } catch (InterruptedException e) {
      Ledger.record("interrupted");
      return;
    }
    try {
      if (Ledger.mustStall()) {
        billAfterStall(grant, invoice);
      } else {
        transaction.bill(grant, invoice);
      }
    } catch (Exception e) {
      if (isRejection(e)) {
        Ledger.record("rejected");
      }
      Ledger.record("failed");
      throw e;
    }
    Ledger.record("finished");
  }

  /** Uses another thread, which the client does not interrupt. A join ignores interrupts. */
  private void billAfterStall(Grant grant, String invoice) {
    var outcome = new CompletableFuture<Void>();
    Runnable work = () -> {
      try {
        Ledger.record("stalled");
        while (Ledger.mustStall()) {
          Thread.sleep(100);
        }
        transaction.bill(grant, invoice);
        outcome.complete(null);
      } catch (Exception e) {
        outcome.completeExceptionally(e);
      }
    };
    new Thread(work).start();
    outcome.join();
  }

  private static boolean isRejection(Throwable failure) {
    if (failure instanceof SQLException e && "LK412".equals(e.getSQLState())) {
      return true;
    }
    return failure.getCause() != null && isRejection(failure.getCause());
  }

  void consume(Grant grant) throws Exception {
    while (grant.isActive()) {
      report(grant);
      Thread.sleep(700);
    }
  }

  void startOtherWork(HoldfastClient client) {
    String yearly = System.getenv("YEARLY");
    if (yearly.isEmpty()) {
      return;
    }
    String app = System.getenv("APP");
    client.scheduledJob(app + "/yearly", yearly).withCatchUp(Duration.ofHours(1)).start(this::report);
    client.election(app + "/leader").start(this::consume);
    var requests = new Thread(() -> serveRequests(client.mutex(app + "/section")));
    requests.setDaemon(true);
    requests.start();
  }

  private void serveRequests(DistributedLock lock) {
    while (true) {
      try {
        Thread.sleep(700);
        lock.runLocked(this::report);
      } catch (Exception e) {
        System.err.println("a request has failed: " + e);
      }
    }
  }
}
