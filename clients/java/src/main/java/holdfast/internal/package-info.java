/**
 * The implementation of the client, which can change in any release. ARCHITECTURE.md describes it.
 */
@NullMarked
package holdfast.internal;

import org.jspecify.annotations.NullMarked;
