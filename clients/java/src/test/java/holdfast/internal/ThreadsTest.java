package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.WeakReference;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ThreadsTest {
  private final Threads threads = new Threads(new Clock(() -> 0, () -> 0, OptionalLong::empty));

  @AfterEach
  void close() {
    threads.close();
  }

  @Test
  void endedThreadsAreForgottenWhenTheNextStarts() throws Exception {
    var returned = new WeakReference<>(runToEnd(() -> {}));
    var failed = new WeakReference<>(runToEnd(ThreadsTest::failAsScripted));
    runToEnd(() -> {});
    TestNode.until(() -> {
      System.gc();
      return returned.refersTo(null) && failed.refersTo(null);
    });
  }

  @Test
  void threadBelongsToTheClientBeyondTheEndOfItsTask() throws Exception {
    var hasFailed = new Semaphore(0);
    var mayContinue = new Semaphore(0);
    var isIncluded = new CompletableFuture<Boolean>();
    Thread thread = threads.newThread("test", ThreadsTest::failAsScripted);
    thread.setUncaughtExceptionHandler((_, _) -> {
      hasFailed.release();
      mayContinue.acquireUninterruptibly();
      isIncluded.complete(threads.includesCurrentThread());
    });
    thread.start();
    hasFailed.acquire();
    runToEnd(() -> {});
    mayContinue.release();
    assertTrue(isIncluded.get());
    assertFalse(threads.includesCurrentThread());
  }

  private static void failAsScripted() {
    throw new IllegalStateException("as scripted");
  }

  private Thread runToEnd(Runnable task) throws InterruptedException {
    Thread thread = threads.newThread("test", task);
    thread.setUncaughtExceptionHandler((_, _) -> {});
    thread.start();
    thread.join();
    return thread;
  }
}
