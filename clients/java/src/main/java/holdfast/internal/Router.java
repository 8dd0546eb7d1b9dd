package holdfast.internal;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Chooses the endpoint of each attempt, follows membership changes, and detects responses from
 * another cluster. Only the event loop changes it.
 *
 * <p>It uses the list of members only after it has reached one directly, because behind a proxy
 * their addresses may lead nowhere.
 */
final class Router {
  static final String REPLACED = "the endpoints now belong to another cluster";
  static final String OTHER_CLUSTER = "the node belongs to another cluster";
  static final long REFRESH_INTERVAL_MS = 20_000;

  private static final int MEMBERS_MAX = 16;

  /**
   * The leader's address may be unreachable from here, so the router rarely returns to one that has
   * failed.
   */
  private static final long FOLLOW_INTERVAL_MS = 300_000;

  record Policy(boolean followsMembers, boolean followsLeader, boolean hasSecrets) {}

  private final List<Endpoint> configured;
  private final boolean followsMembers;
  private final boolean followsLeader;
  private final boolean needsTls;
  private final Clock clock;
  private final Function<Endpoint, Pool> newPool;

  /** Each call starts at the first. */
  private final List<Pool> pools = new ArrayList<>();

  private final Map<Endpoint, String> clusterOfConfigured = new HashMap<>();
  private volatile String cluster = "";
  private List<Endpoint> members = List.of();
  private String membersHeader = "";
  private volatile String leader = "";
  private String followedLeader = "";
  private long followAt;
  private long refreshAt;

  Router(List<Endpoint> configured, Policy policy, Clock clock, Function<Endpoint, Pool> newPool) {
    this.configured = configured;
    this.clock = clock;
    this.newPool = newPool;
    followsMembers =
        policy.followsMembers()
            && configured.stream().allMatch(endpoint -> endpoint.prefix().isEmpty());
    followsLeader = policy.followsLeader();
    needsTls = policy.hasSecrets() || configured.stream().allMatch(Endpoint::isSecure);
    configured.stream().map(newPool).forEach(pools::add);
    // Clients start at different nodes, which spreads the load.
    Collections.shuffle(pools);
  }

  /** Returns the ID of the cluster in use, which is empty while it is unknown. */
  String cluster() {
    return cluster;
  }

  boolean hasReplaced(String former) {
    return !former.isEmpty() && !former.equals(cluster);
  }

  /** Returns whether a response names another cluster than the one in use. */
  boolean isForeign(HttpReply reply) {
    return !cluster.isEmpty() && hasReplaced(reply.header("Holdfast-Cluster"));
  }

  int size() {
    return pools.size();
  }

  /** Returns the last address of a leader that a node has named, or empty. */
  String leader() {
    return leader;
  }

  /** Returns the pool at which calls start. */
  Pool preferred() {
    return pools.getFirst();
  }

  /** Returns the pool for an address that a node has named. */
  Optional<Pool> find(String address) {
    return Endpoint.parse(address, "http")
        .map(this::indexOf)
        .filter(index -> index >= 0)
        .map(pools::get);
  }

  /** Chooses at random, but the leader only as a last resort, because it is the busiest node. */
  Optional<Pool> pickForStream(Set<Pool> avoided) {
    List<Pool> candidates = new ArrayList<>(pools);
    candidates.removeAll(avoided);
    if (candidates.size() > 1) {
      find(leader).ifPresent(candidates::remove);
    }
    Collections.shuffle(candidates);
    return candidates.stream().findFirst();
  }

  Pool pick(Set<Pool> tried) {
    return pools.stream()
        .filter(pool -> !tried.contains(pool))
        .findFirst()
        .orElse(pools.getFirst());
  }

  /**
   * Records which endpoint has completed a call. A failure alone changes nothing, because the
   * others may be worse.
   */
  void prefer(Pool completing, Pool first) {
    if (completing != first && pools.getFirst() == first) {
      move(first.endpoint, size() - 1);
      move(completing.endpoint, 0);
    }
  }

  /** Reads the headers of a response, and returns whether it comes from the cluster in use. */
  boolean learn(Endpoint source, HttpReply reply) {
    boolean isOwn = learnCluster(source, reply);
    if (isOwn && !reply.header("Holdfast-Cluster").isEmpty()) {
      learnLeader(reply.header("Holdfast-Leader"));
    }
    return isOwn;
  }

  /** Like {@link #learn}, but ignores the leader, so that a stream moves no call. */
  boolean learnCluster(Endpoint source, HttpReply reply) {
    String named = reply.header("Holdfast-Cluster");
    if (configured.contains(source)) {
      if (named.isEmpty()) {
        return true; // Some proxies strip the header.
      }
      vote(source, named);
    }
    if (!named.equals(cluster)) {
      return false;
    }
    learnMembers(source, reply.header("Holdfast-Members"));
    refreshAt = clock.now() + REFRESH_INTERVAL_MS;
    return true;
  }

  /**
   * Returns true to one caller when the list of members is old. That caller should make a call of
   * any kind.
   */
  boolean claimRefresh() {
    boolean isDue = !members.isEmpty() && clock.now() >= refreshAt;
    if (isDue) {
      refreshAt = clock.now() + REFRESH_INTERVAL_MS;
    }
    return isDue;
  }

  void close() {
    pools.forEach(Pool::close);
  }

  /**
   * Switches to another cluster once most configured endpoints belong to it, as they do after a
   * restore.
   */
  private void vote(Endpoint source, String named) {
    clusterOfConfigured.put(source, named);
    int votes = Collections.frequency(clusterOfConfigured.values(), named);
    if (!named.equals(cluster) && (cluster.isEmpty() || votes * 2 > configured.size())) {
      cluster = named;
      setMembers("", List.of());
    }
  }

  private void learnMembers(Endpoint source, String header) {
    if (!followsMembers || header.isEmpty() || header.equals(membersHeader)) {
      return;
    }
    List<Endpoint> listed =
        Stream.of(header.split(","))
            .flatMap(url -> Endpoint.parse(url.strip(), "http").stream())
            .filter(endpoint -> endpoint.prefix().isEmpty())
            .filter(endpoint -> endpoint.isSecure() || !needsTls || configured.contains(endpoint))
            .limit(MEMBERS_MAX)
            .toList();
    if (!members.isEmpty() || listed.contains(source)) {
      setMembers(header, listed);
    }
  }

  /** Learns the leader's address from a header or a notice. It is empty if there is no leader. */
  void learnLeader(String header) {
    if (!header.isEmpty()) {
      leader = header;
    }
    if (followsLeader
        && !members.isEmpty()
        && (!header.equals(followedLeader) || clock.now() > followAt)) {
      followedLeader = header;
      followAt = clock.now() + FOLLOW_INTERVAL_MS;
      Endpoint.parse(header, "http").ifPresent(endpoint -> move(endpoint, 0));
    }
  }

  /** Adds the new members. It drops former ones, or tries them last if they are configured. */
  private void setMembers(String header, List<Endpoint> listed) {
    for (Endpoint member : listed) {
      if (indexOf(member) < 0) {
        pools.add(newPool.apply(member));
      }
    }
    for (Pool pool : List.copyOf(pools)) {
      if (members.contains(pool.endpoint) && !listed.contains(pool.endpoint)) {
        pools.remove(pool);
        if (configured.contains(pool.endpoint)) {
          pools.add(pool);
        } else {
          pool.close();
        }
      }
    }
    membersHeader = header;
    members = listed;
  }

  private void move(Endpoint endpoint, int position) {
    int index = indexOf(endpoint);
    if (index >= 0) {
      pools.add(position, pools.remove(index));
    }
  }

  private int indexOf(Endpoint endpoint) {
    return pools.stream().map(pool -> pool.endpoint).toList().indexOf(endpoint);
  }
}
