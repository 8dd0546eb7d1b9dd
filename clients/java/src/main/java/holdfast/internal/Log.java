package holdfast.internal;

import static java.util.Objects.requireNonNullElse;

import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Writes to the logger {@code holdfast} in the background, so that a blocked appender delays no
 * renewal.
 */
final class Log {
  private final System.Logger logger = System.getLogger("holdfast");
  private final Mailbox mailbox;

  Log(Threads threads) {
    mailbox = new Mailbox(threads);
  }

  void info(String message) {
    mailbox.post(() -> write(Level.INFO, message, null));
  }

  void warn(String message) {
    mailbox.post(() -> write(Level.WARNING, message, null));
  }

  void warn(String message, Throwable cause) {
    post(Level.WARNING, message, cause);
  }

  void error(String message, Throwable cause) {
    post(Level.ERROR, message, cause);
  }

  private void post(Level level, String message, Throwable cause) {
    mailbox.post(() ->
        write(
            level,
            message + ": " + requireNonNullElse(cause.getMessage(), cause.toString()),
            cause));
  }

  /** Briefly waits for the messages so far, because the JVM may be about to exit. */
  void flush() {
    var flushed = new CompletableFuture<Void>();
    mailbox.post(() -> flushed.complete(null));
    Waits.awaitUninterruptibly(flushed, 2000);
  }

  private void write(Level level, String text, @Nullable Throwable cause) {
    String message = Printable.escape(text);
    logger.log(level, message, cause);
    // java.util.logging removes its handlers when the JVM begins to exit, which is when a drain
    // begins.
    if (isJvmExiting()) {
      System.err.println("holdfast: " + message);
      if (cause != null && cause.getCause() != null) {
        cause.getCause().printStackTrace(System.err);
      }
    }
  }

  private static boolean isJvmExiting() {
    try {
      Runtime.getRuntime().removeShutdownHook(Thread.currentThread());
      return false;
    } catch (IllegalStateException _) {
      return true;
    }
  }
}
