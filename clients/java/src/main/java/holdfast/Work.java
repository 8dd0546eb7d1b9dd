package holdfast;

/**
 * Code that runs under a lock. The client interrupts its thread when it must stop, and renews the
 * lock until it returns. The lock is then released, so work must stop and await the threads that it
 * starts, and wait for a future or a {@code Mono} instead of returning it.
 *
 * <p><b>Stopped work must roll back its transaction.</b> By default, Spring and Jakarta
 * Transactions commit after a checked exception, including the {@link InterruptedException} that
 * stops the work. Write {@code @Transactional(rollbackFor = Exception.class)} in Spring, and {@code
 * rollbackOn} in Jakarta. An interrupt also closes a {@link java.nio.channels.FileChannel} that the
 * work is using, so do not share one with other work.
 *
 * <p>Afterwards, the client clears its own interrupt. It keeps one of the application that was
 * pending before, but cannot recognize one that arrives while the work is already stopping.
 *
 * @param <G> the kind of grant
 * @param <X> the checked exception of the work, if any
 */
@FunctionalInterface
public interface Work<G, X extends Exception> {
  /** Does the work. */
  void run(G grant) throws X, InterruptedException;
}
