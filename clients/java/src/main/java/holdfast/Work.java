package holdfast;

/**
 * Code that runs under a lock. The client interrupts its thread when it must stop, and renews the
 * lock until it returns. Work that starts other threads must stop and await them itself.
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
