package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.internal.AttemptResult.Failure;
import holdfast.internal.AttemptResult.Kind;
import java.util.regex.Pattern;

/** Classifies a response that is not a success. */
record FailedReply(HttpReply reply, Request request, Endpoint endpoint) {
  private static final Pattern ABOUT_CERTIFICATE =
      Pattern.compile("(SSL|TLS|client) certificate", Pattern.CASE_INSENSITIVE);

  Failure toFailure() {
    return reply.isProblem() ? failureOfNode() : failureOfGateway();
  }

  private Failure failureOfNode() {
    String code = reply.body().text("code");
    Kind kind =
        switch (code) {
          case "unauthenticated", "forbidden" -> Kind.DENIED;
          case "wrong_cluster", "no_leader", "overloaded", "disk_low" -> Kind.DECLINED;
          default -> reply.status() < 500 ? Kind.REJECTED : Kind.UNKNOWN;
        };
    String advice = code.equals("not_found") ? pathAdvice() : "";
    // A node speaks only for itself, and its address may lead to others too.
    return new Failure(kind, RejectionException.of(reply.body(), advice), reply.retryAfterMs(1000));
  }

  /** The message never quotes the gateway, which could echo a secret. */
  private Failure failureOfGateway() {
    int status = reply.status();
    String message = "the response with status " + status + " is not from a Holdfast node";
    if (status == 400 || status == 404) {
      message += pathAdvice();
    }
    if (status / 100 == 4 && ABOUT_CERTIFICATE.matcher(reply.text()).find()) {
      message += "; " + Tls.CLIENT_CERTIFICATE_ADVICE;
    }
    var error = new HoldfastException("bad_answer", message);
    boolean isBlocked = request.isHealthCheck && status < 500 && status != 408 && status != 429;
    return new Failure(isBlocked ? Kind.REJECTED : Kind.UNKNOWN, error, reply.retryAfterMs(60_000));
  }

  private String pathAdvice() {
    String advice = "";
    if (request.path.contains("%2F")) {
      advice += "; a proxy must not decode or reject the %2F that encodes a slash in the name";
    }
    if (reply.status() == 404 && !endpoint.prefix().isEmpty()) {
      advice += "; check that the path prefix is correct, and that the gateway strips it";
    }
    return advice;
  }
}
