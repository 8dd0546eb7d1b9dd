/** Grants and sessions for the unit tests of work. They need no cluster, and protect nothing. */
@NullMarked
package holdfast.testing;

import org.jspecify.annotations.NullMarked;
