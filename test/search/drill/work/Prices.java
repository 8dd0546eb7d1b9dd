package workers;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** The price service of both Java applications. */
class Prices {
  static int fetch(String invoice) throws IOException, InterruptedException {
    do {
      Ledger.record("waiting");
      if (Ledger.isSet("stuck")) {
        // A join ignores interrupts.
        new CompletableFuture<Void>().completeOnTimeout(null, 300, TimeUnit.MILLISECONDS).join();
      } else {
        Thread.sleep(300);
      }
    } while (Ledger.isSet("slow") || Ledger.isSet("stuck"));
    if (Ledger.isSet("failing")) {
      throw new IOException("the price service has failed");
    }
    return 10;
  }
}
