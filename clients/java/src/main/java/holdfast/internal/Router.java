package holdfast.internal;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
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
  static final long REFRESH_INTERVAL_MS = 20_000;

  private static final int MEMBERS_MAX = 16;

  /**
   * The leader's address may be unreachable from here, so the router rarely returns to one that has
   * failed.
   */
  private static final long FOLLOW_INTERVAL_MS = 300_000;

  record Policy(boolean followsMembers, boolean followsLeader, boolean hasSecrets) {}

  private final List<Address> configured;
  private final boolean followsMembers;
  private final boolean followsLeader;
  private final boolean needsTls;
  private final Clock clock;
  private final Function<Address, Endpoint> newEndpoint;

  /** Each call starts at the first. */
  private final List<Endpoint> endpoints = new ArrayList<>();

  private final Map<Address, String> clusterOfConfigured = new HashMap<>();
  private volatile String cluster = "";
  private List<Address> members = List.of();
  private String membersHeader = "";
  private String leaderHeader = "";
  private long followAt;
  private long refreshAt;

  Router(
      List<Address> configured,
      Policy policy,
      Clock clock,
      Function<Address, Endpoint> newEndpoint) {
    this.configured = configured;
    this.clock = clock;
    this.newEndpoint = newEndpoint;
    followsMembers =
        policy.followsMembers()
            && configured.stream().allMatch(address -> address.prefix().isEmpty());
    followsLeader = policy.followsLeader();
    needsTls = policy.hasSecrets() || configured.stream().allMatch(Address::isSecure);
    configured.stream().map(newEndpoint).forEach(endpoints::add);
    // Clients start at different nodes, which spreads the load.
    Collections.shuffle(endpoints);
  }

  /** Returns the ID of the cluster in use, which is empty while it is unknown. */
  String cluster() {
    return cluster;
  }

  boolean hasReplaced(String former) {
    return !former.isEmpty() && !former.equals(cluster);
  }

  int size() {
    return endpoints.size();
  }

  Endpoint pick(Set<Endpoint> tried) {
    return endpoints.stream()
        .filter(endpoint -> !tried.contains(endpoint))
        .findFirst()
        .orElse(endpoints.getFirst());
  }

  /**
   * Records which endpoint has completed a call. A failure alone changes nothing, because the
   * others may be worse.
   */
  void prefer(Endpoint completing, Endpoint first) {
    if (completing != first && endpoints.getFirst() == first) {
      move(first.address, size() - 1);
      move(completing.address, 0);
    }
  }

  /** Reads the headers of a response, and returns whether it comes from the cluster in use. */
  boolean learn(Address source, HttpReply reply) {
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
    learnLeader(reply.header("Holdfast-Leader"));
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
    endpoints.forEach(Endpoint::close);
  }

  /**
   * Switches to another cluster once most configured endpoints belong to it, as they do after a
   * restore.
   */
  private void vote(Address source, String named) {
    clusterOfConfigured.put(source, named);
    int votes = Collections.frequency(clusterOfConfigured.values(), named);
    if (!named.equals(cluster) && (cluster.isEmpty() || votes * 2 > configured.size())) {
      cluster = named;
      setMembers("", List.of());
    }
  }

  private void learnMembers(Address source, String header) {
    if (!followsMembers || header.isEmpty() || header.equals(membersHeader)) {
      return;
    }
    List<Address> listed =
        Stream.of(header.split(","))
            .flatMap(url -> Address.parse(url.strip(), "http").stream())
            .filter(address -> address.prefix().isEmpty())
            .filter(address -> address.isSecure() || !needsTls || configured.contains(address))
            .limit(MEMBERS_MAX)
            .toList();
    if (!members.isEmpty() || listed.contains(source)) {
      setMembers(header, listed);
    }
  }

  private void learnLeader(String header) {
    if (followsLeader
        && !members.isEmpty()
        && (!header.equals(leaderHeader) || clock.now() > followAt)) {
      leaderHeader = header;
      followAt = clock.now() + FOLLOW_INTERVAL_MS;
      Address.parse(header, "http").ifPresent(leader -> move(leader, 0));
    }
  }

  /** Adds the new members. It drops former ones, or tries them last if they are configured. */
  private void setMembers(String header, List<Address> listed) {
    for (Address member : listed) {
      if (indexOf(member) < 0) {
        endpoints.add(newEndpoint.apply(member));
      }
    }
    for (Endpoint endpoint : List.copyOf(endpoints)) {
      if (members.contains(endpoint.address) && !listed.contains(endpoint.address)) {
        endpoints.remove(endpoint);
        if (configured.contains(endpoint.address)) {
          endpoints.add(endpoint);
        } else {
          endpoint.close();
        }
      }
    }
    membersHeader = header;
    members = listed;
  }

  private void move(Address address, int position) {
    int index = indexOf(address);
    if (index >= 0) {
      endpoints.add(position, endpoints.remove(index));
    }
  }

  private int indexOf(Address address) {
    return endpoints.stream().map(endpoint -> endpoint.address).toList().indexOf(address);
  }
}
