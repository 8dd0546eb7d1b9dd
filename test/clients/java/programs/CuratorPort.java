import holdfast.*;
import java.net.URI;
import java.net.http.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;

/** Runs the manual's port from Curator on two replicas, and revokes the session of the first. */
public class CuratorPort {
  // THE MANUAL'S CODE

  static final Semaphore elections = new Semaphore(0);
  static final Semaphore resignations = new Semaphore(0);

  public static void main(String[] args) throws Exception {
    try (var client = HoldfastClient.create()) {
      Future<?> first = start(client, "a");
      elections.acquire();
      Future<?> second = start(client, "b");
      showOnceACandidateWaits(client);

      revoke(client.inspect("leader").holders().getFirst().sessionId().orElseThrow());
      elections.acquire();
      showOnceACandidateWaits(client);

      resignations.release(2);
      first.get();
      second.get();
      show(client);
    }
  }

  static Future<?> start(HoldfastClient client, String id) {
    var replica =
        new FutureTask<>(
            () -> {
              serve(client, id, id + ":80", leadership -> {
                elections.release();
                resignations.acquire();
              });
              return null;
            });
    new Thread(replica).start();
    return replica;
  }

  static void showOnceACandidateWaits(HoldfastClient client) throws InterruptedException {
    while (client.inspect("leader").waiters().isEmpty()) {
      Thread.sleep(20);
    }
    show(client);
  }

  static void show(HoldfastClient client) throws InterruptedException {
    String leader = client.election("leader").leader().flatMap(Leader::value).orElse("none");
    System.out.println("members " + currentAddresses(client) + ", leader " + leader);
  }

  static void revoke(String session) throws Exception {
    var url = URI.create(System.getenv("HOLDFAST_ENDPOINTS") + "/v1/sessions/" + session + "?revoke=true");
    var request = HttpRequest.newBuilder(url).version(HttpClient.Version.HTTP_1_1).DELETE().build();
    int status = HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.discarding()).statusCode();
    System.out.println("revoked the leader's session: " + status);
  }
}
