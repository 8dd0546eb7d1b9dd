package holdfast.internal;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Collects the messages that clients log. */
final class LogCapture extends Handler implements AutoCloseable {
  private final Logger logger = Logger.getLogger("holdfast");
  private final Queue<String> messages = new ConcurrentLinkedQueue<>();

  LogCapture() {
    logger.addHandler(this);
  }

  long count(String text) {
    return messages.stream().filter(message -> message.contains(text)).count();
  }

  @Override
  public void publish(LogRecord entry) {
    messages.add(entry.getMessage());
  }

  @Override
  public void flush() {}

  @Override
  public void close() {
    logger.removeHandler(this);
  }
}
