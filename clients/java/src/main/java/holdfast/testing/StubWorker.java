package holdfast.testing;

import holdfast.Worker;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;

/** Runs one task in a thread of its own, and ends with it. */
final class StubWorker implements Worker {
  private final StubSignal signal;
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final Thread thread;

  private StubWorker(StubSignal signal, Runnable task) {
    this.signal = signal;
    thread = Thread.ofPlatform().daemon().name("holdfast-stub").unstarted(() -> run(task));
  }

  /** Starts a task that returns after the signal has fired. */
  static Worker start(StubSignal signal, Runnable task) {
    var worker = new StubWorker(signal, task);
    worker.thread.start();
    return worker;
  }

  private void run(Runnable task) {
    try {
      task.run();
      ended.complete(null);
    } catch (Throwable e) {
      ended.completeExceptionally(e);
    }
  }

  @Override
  public boolean isRunning() {
    return !ended.isDone();
  }

  @Override
  public void stop() {
    signal.fire(StubSignal.STOPPED);
  }

  @Override
  public void await() throws InterruptedException {
    try {
      ended.get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof RuntimeException cause ? cause : new IllegalStateException(e);
    }
  }

  @Override
  public CompletionStage<Void> termination() {
    return ended.minimalCompletionStage();
  }

  @Override
  public void close() {
    stop();
    if (!thread.equals(Thread.currentThread())) {
      ended.exceptionally(_ -> null).join();
    }
  }
}
