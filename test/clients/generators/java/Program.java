// The scenario of ../scenario.ts in Java.
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.LocksApi;
import org.openapitools.client.model.*;

public record Program(LocksApi api, String lock) {
  public static void main(String[] args) throws Exception {
    new Program(new LocksApi(new ApiClient().setBasePath(args[0])), args[1]).run(args[2]);
  }

  void run(String requestId) throws Exception {
    var wait = new AcquireLockRequest().requestId(requestId).ttlMs(600_000L).waitMs(600_000L).pollMs(100L);
    long first = report(api.acquireLock(lock, null, null, null, new AcquireLockRequest().ttlMs(600_000L)));
    poll(wait);
    renew(first);
    release(first);
    long second = poll(wait);
    release(second);
    renew(second);
  }

  /** Returns the token, or 0 while the request is queued. */
  long poll(AcquireLockRequest request) throws Exception {
    try (var response = api.acquireLockCall(lock, null, null, null, request, null).execute()) {
      String body = response.body().string();
      if (response.code() != 202) return report(Grant.fromJson(body));
      if (isGrant(body)) throw new AssertionError("acquireLock would return this 202 as a grant: " + body);
      System.out.println("queued " + AcquireLockPendingResponse.fromJson(body).getPosition());
      return 0;
    }
  }

  void renew(long token) throws Exception {
    try {
      System.out.println("renewed " + api.renewLock(lock, new RenewLockRequest().token(token), null, null).getToken());
    } catch (ApiException rejection) {
      var problem = Problem.fromJson(rejection.getResponseBody());
      System.out.println("rejected " + problem.getStatus() + " " + problem.getCode());
    }
  }

  void release(long token) throws Exception {
    var response = api.releaseLock(lock, new ReleaseLockRequest().token(token), null, null);
    System.out.println("released " + response.getReleased());
  }

  static long report(Grant grant) {
    System.out.println("granted " + grant.getToken() + " " + grant.getLock());
    return grant.getToken();
  }

  static boolean isGrant(String body) throws Exception {
    try {
      Grant.fromJson(body);
      return true;
    } catch (IllegalArgumentException missingToken) {
      return false;
    }
  }
}
