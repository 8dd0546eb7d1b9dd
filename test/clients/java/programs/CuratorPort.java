import holdfast.*;
import java.net.URI;
import java.net.http.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;

/**
 * Runs the manual's port from Curator on two replicas. It revokes the session of the first leader,
 * and then the member lock of the second.
 */
public class CuratorPort {
  // THE MANUAL'S CODE

  static final Semaphore elections = new Semaphore(0);
  static final Semaphore resignations = new Semaphore(0);

  public static void main(String[] args) throws Exception {
    try (var client = HoldfastClient.create();
        var group = client.viewPrefix("group/")) {
      Worker first = start(client, "a");
      elections.acquire();
      Worker second = start(client, "b");
      showOnceACandidateWaits(client, group);

      String session = client.inspect("leader").holders().getFirst().sessionId().orElseThrow();
      int status = send("DELETE", "/v1/sessions/" + session + "?revoke=true", "{}");
      System.out.println("revoked the leader's session: " + status);
      elections.acquire();
      showOnceACandidateWaits(client, group);

      long token = client.inspect("group/b").holders().getFirst().token();
      status = send("POST", "/v1/locks/group%2Fb/revoke", "{\"token\":" + token + "}");
      System.out.println("revoked the leader's member lock: " + status);
      elections.acquire();
      showOnceACandidateWaits(client, group);

      resignations.release(2);
      first.await();
      second.await();
      show(client, group);
    }
  }

  static Worker start(HoldfastClient client, String id) {
    return serve(client, id, id + ":80", leadership -> {
      elections.release();
      resignations.acquire();
    });
  }

  static void showOnceACandidateWaits(HoldfastClient client, HolderView group) throws InterruptedException {
    while (client.inspect("leader").waiters().isEmpty()) {
      Thread.sleep(20);
    }
    show(client, group);
  }

  static void show(HoldfastClient client, HolderView group) throws InterruptedException {
    while (!hasCaughtUp(client, group)) {
      Thread.sleep(20);
    }
    String leader = client.election("leader").leader().flatMap(Leader::value).orElse("none");
    System.out.println("members " + currentAddresses(group) + ", leader " + leader);
  }

  static boolean hasCaughtUp(HoldfastClient client, HolderView group) throws InterruptedException {
    List<Long> listed =
        client.list("group/").stream().flatMap(lock -> lock.holders().stream()).map(LockSummary.Holder::token).toList();
    return listed.equals(group.holders().stream().map(ViewedHolder::token).toList());
  }

  static int send(String method, String path, String body) throws Exception {
    var request =
        HttpRequest.newBuilder(URI.create(System.getenv("HOLDFAST_ENDPOINTS") + path))
            .version(HttpClient.Version.HTTP_1_1)
            .header("Content-Type", "application/json")
            .method(method, HttpRequest.BodyPublishers.ofString(body))
            .build();
    return HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.discarding()).statusCode();
  }
}
