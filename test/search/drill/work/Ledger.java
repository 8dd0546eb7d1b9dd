package workers;

import java.io.File;
import java.io.FileWriter;
import java.io.IOException;

/** The records of both Java applications, which ../ledger.ts describes. */
class Ledger {
  static final ThreadLocal<String> CURRENT_WORK = new InheritableThreadLocal<>();

  static void record(String event) throws IOException {
    String time = Long.toString(System.currentTimeMillis());
    try (var ledger = new FileWriter("ledger", true)) {
      ledger.write(String.join(" ", System.getenv("REPLICA"), event, CURRENT_WORK.get(), time) + "\n");
    }
  }

  static boolean mustStall() {
    return isSet("stall-" + System.getenv("REPLICA"));
  }

  static boolean isSet(String state) {
    return new File(state).exists();
  }
}
