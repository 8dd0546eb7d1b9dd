/**
 * Distributed locks, leader election, scheduled jobs and partitions. Start with {@link
 * holdfast.HoldfastClient}.
 *
 * <h2>Stopping work</h2>
 *
 * <p>The client interrupts {@link holdfast.Work} that it called, and releases the lock only after
 * that work has returned. A {@link holdfast.HeldLock} interrupts no thread. Both have a {@link
 * holdfast.StopSignal}.
 *
 * <h2>Conventions</h2>
 *
 * <ul>
 *   <li>All objects except the builder are thread-safe. Each {@code with} method returns a copy.
 *   <li>An invalid argument causes an {@link java.lang.IllegalArgumentException}, and a failed call
 *       a {@link holdfast.HoldfastException}.
 *   <li>Tests may implement the interfaces. Later releases may add methods to them.
 * </ul>
 */
@NullMarked
package holdfast;

import org.jspecify.annotations.NullMarked;
