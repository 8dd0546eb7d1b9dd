package holdfast.internal;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The IP addresses of one host. The last known ones stay in use while DNS fails or hangs. */
final class Resolver {
  private final String host;
  private final AtomicInteger lookups = new AtomicInteger();
  private final int initialIndex = ThreadLocalRandom.current().nextInt(1 << 16);
  private volatile List<InetAddress> known = List.of();
  private volatile @Nullable InetAddress failed;

  Resolver(String host) {
    this.host = host;
  }

  /** Returns all addresses, starting after the one that has failed last. */
  List<InetAddress> resolve() throws UnknownHostException {
    lookUp();
    List<InetAddress> ips = new ArrayList<>(known);
    int failedIndex = ips.indexOf(failed);
    Collections.rotate(ips, -(failedIndex < 0 ? initialIndex : failedIndex + 1));
    return ips;
  }

  void avoid(@Nullable InetAddress ip) {
    if (ip != null) {
      failed = ip;
    }
  }

  private void lookUp() throws UnknownHostException {
    boolean isOnlyLookup = lookups.incrementAndGet() == 1;
    try {
      if (isOnlyLookup || known.isEmpty()) {
        known =
            Stream.of(InetAddress.getAllByName(host))
                .sorted(Comparator.comparing(InetAddress::getHostAddress))
                .toList();
      }
    } catch (UnknownHostException e) {
      if (known.isEmpty()) {
        throw e;
      }
    } finally {
      lookups.decrementAndGet();
    }
  }
}
