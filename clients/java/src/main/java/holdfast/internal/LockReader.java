package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.LockDetails;
import holdfast.LockSummary;
import holdfast.LockSummary.Contender;
import holdfast.LockSummary.Holder;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Reads all holders and waiters of a lock, or all locks with a prefix, page by page. */
final class LockReader {
  private static final int PAGE_MAX = 1000;

  private record Summary(String name, List<Holder> holders, int queueLength)
      implements LockSummary {}

  private record Details(
      String name,
      List<Holder> holders,
      int queueLength,
      List<Contender> waiters,
      List<Contender> multiLockWaiters)
      implements LockDetails {}

  private record ListedWaiter(long sequence, Optional<String> sessionId, String owner, String mode)
      implements Contender {}

  private record ListedHolder(
      long token,
      long sequence,
      Optional<String> sessionId,
      String owner,
      String mode,
      Map<String, @Nullable Object> metadata)
      implements Holder {}

  /** Gets a page by its path and query. */
  interface Source {
    Json get(Request request) throws InterruptedException;
  }

  private final Source source;

  LockReader(Source source) {
    this.source = source;
  }

  /** Returns the request for a page of a lock. */
  static Request page(String name, String query) {
    return Request.get(Names.lockPath(name) + query)
        .about("lock", name)
        .expecting(body -> body.has("holders"));
  }

  LockDetails inspect(String name) throws InterruptedException {
    String first = "?limit=" + PAGE_MAX;
    Json page = source.get(page(name, first));
    List<Holder> holders = new ArrayList<>(holdersIn(page));
    List<Json> queue = new ArrayList<>(page.objects("queue"));
    List<Json> multiLocks = new ArrayList<>(page.objects("waitingForSeveral"));
    while (page.has("cursor")) {
      boolean wasShared = page.has("holderCount");
      page = source.get(page(name, first + "&cursor=" + Names.encode(page.text("cursor"))));
      if (!page.objects("holders").isEmpty() && !(wasShared && page.has("holderCount"))) {
        holders.clear(); // The lock has changed hands since the previous page.
      }
      holders.addAll(holdersIn(page));
      queue.addAll(page.objects("queue"));
      multiLocks.addAll(page.objects("waitingForSeveral"));
    }
    Set<Long> granted = holders.stream().map(Holder::sequence).collect(Collectors.toSet());
    return new Details(
        name,
        List.copyOf(holders),
        (int) page.number("queueLength"),
        stillWaiting(queue, granted),
        stillWaiting(multiLocks, granted));
  }

  List<LockSummary> list(String prefix) throws InterruptedException {
    String first =
        "/v1/locks?limit=" + PAGE_MAX + "&prefix=" + Names.encode(requireNonNull(prefix));
    List<LockSummary> locks = new ArrayList<>();
    for (String path = first; ; ) {
      Json page = readListing(path);
      for (Json row : page.objects("locks")) {
        String name = row.text("lock");
        locks.add(
            lacksHolders(row)
                ? inspect(name)
                : new Summary(name, holdersIn(row), (int) row.number("queueLength")));
      }
      if (!page.has("cursor")) {
        return List.copyOf(locks);
      }
      path = first + "&cursor=" + Names.encode(page.text("cursor"));
    }
  }

  private Json readListing(String path) throws InterruptedException {
    try {
      return source.get(listing(path + "&allHolders=true"));
    } catch (HoldfastException error) {
      if (!error.code().equals("invalid_request")) {
        throw error;
      }
      // A node of release 2.0.0 does not know the parameter.
      return source.get(listing(path));
    }
  }

  private static Request listing(String path) {
    return Request.get(path).expecting(body -> body.has("locks"));
  }

  private static boolean lacksHolders(Json page) {
    return page.number("holderCount") > page.objects("holders").size();
  }

  /** Leaves out a cooldown, which the API lists as a holder. */
  private static List<Holder> holdersIn(Json page) {
    return page.objects("holders").stream()
        .filter(holder -> !holder.text("mode").equals("resting"))
        .map(LockReader::toHolder)
        .toList();
  }

  /** Leaves out the waiters of one page that a later one lists as holders. */
  private static List<Contender> stillWaiting(List<Json> waiters, Set<Long> granted) {
    return waiters.stream()
        .filter(waiter -> !granted.contains(waiter.number("sequence")))
        .map(LockReader::toWaiter)
        .toList();
  }

  static Holder toHolder(Json holder) {
    return new ListedHolder(
        holder.number("token"),
        holder.number("sequence"),
        holder.optionalText("session"),
        holder.text("owner"),
        holder.text("mode"),
        holder.object("metadata").toMap());
  }

  static Contender toWaiter(Json waiter) {
    return new ListedWaiter(
        waiter.number("sequence"),
        waiter.optionalText("session"),
        waiter.text("owner"),
        waiter.text("mode"));
  }
}
