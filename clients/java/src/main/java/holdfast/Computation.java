package holdfast;

import org.jspecify.annotations.Nullable;

/**
 * {@link Work} that has a result.
 *
 * @param <G> the kind of grant
 * @param <T> the result
 * @param <X> the checked exception of the work, if any
 */
@FunctionalInterface
public interface Computation<G, T extends @Nullable Object, X extends Exception> {
  /** Does the work, and returns its result. */
  T call(G grant) throws X, InterruptedException;
}
