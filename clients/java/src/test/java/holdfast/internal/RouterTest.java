package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RouterTest {
  private final Clock clock = Clock.system(System::currentTimeMillis);
  private final Threads threads = new Threads(clock);

  @AfterEach
  void closeThreads() {
    threads.close();
  }

  private Router router(String endpoints, boolean hasSecrets) {
    var policy =
        new Router.Policy(/* followsMembers= */ true, /* followsLeader= */ true, hasSecrets);

    return new Router(
        Endpoint.parseAll(endpoints, /* hasCa= */ false, /* secret= */ ""),
        policy,
        clock,
        endpoint -> new Pool(endpoint, Tls.of(null, null), clock, threads, () -> false));
  }

  /** Returns whether the router accepts a response that names b as the leader. */
  private static boolean respond(Router router, String source, String cluster, String members) {
    var headers =
        Map.of(
            "Holdfast-Cluster",
            cluster,
            "Holdfast-Leader",
            "http://b",
            "Holdfast-Members",
            members);
    return router.learn(
        Endpoint.parseAll(source, /* hasCa= */ false, /* secret= */ "").getFirst(),
        new HttpReply(200, name -> headers.getOrDefault(name, ""), "", new Json()));
  }

  @ParameterizedTest
  @CsvSource({
    "http://a, false, http://b",
    "http://a, true, http://a",
    "http://proxy, false, http://proxy",
    "http://a http://a/locks, false, http://a"
  })
  void followsTheLeaderOnlyFromAMemberAndWithoutExposingSecrets(
      String endpoints, boolean hasSecrets, String expected) {
    Router router = router(endpoints, hasSecrets);
    respond(router, endpoints, "one", "http://a,http://b");
    assertEquals(expected, "http://" + router.pick(Set.of()).endpoint.host());
  }

  @Test
  void dropsFormerMembersUnlessTheyAreConfigured() {
    Router router = router("http://a", false);
    respond(router, "http://a", "one", "http://a,http://b,http://c");
    assertEquals(3, router.size());
    respond(router, "http://b", "one", "http://b");
    assertEquals(2, router.size());
  }

  @Test
  void switchesClustersOnlyWithMostEndpoints() {
    Router router = router("http://a,http://b,http://c", false);
    assertTrue(respond(router, "http://a", "one", ""));
    assertFalse(respond(router, "http://b", "two", ""));
    assertTrue(respond(router, "http://c", "two", ""));
    assertTrue(router.hasReplaced("one"));
  }
}
