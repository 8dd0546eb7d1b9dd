package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.HoldfastSession;
import holdfast.ReopeningSession;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The options of a session that reopens, which starts a {@link SessionWorker}.
 *
 * @param member the name of the member lock, which gets the metadata among the options
 */
record ReopeningRecipe(Engine engine, @Nullable String member, Options options)
    implements ReopeningSession {
  @Override
  public ReopeningSession withTtl(Duration ttl) {
    return new ReopeningRecipe(engine, member, options.with(Option.TTL, ttl));
  }

  @Override
  public ReopeningSession withMember(String lockName) {
    return new ReopeningRecipe(engine, Names.checkLock(lockName), options);
  }

  @Override
  public ReopeningSession withMetadata(Map<String, ?> metadata) {
    return new ReopeningRecipe(engine, member, options.withMetadata(Metadata.of(metadata)));
  }

  @Override
  public ReopeningSession withErrorHandler(Consumer<? super HoldfastException> handler) {
    return new ReopeningRecipe(engine, member, options.withErrorHandler(handler));
  }

  @Override
  public Worker start(Work<? super HoldfastSession, ?> work) {
    if (member == null && options.metadata() != null) {
      throw new IllegalArgumentException(
          "the metadata of a reopening session belongs to its member lock: call withMember()");
    }
    String description = member == null ? "reopening session" : "member \"" + member + "\"";
    var supervisor = new Supervisor(engine, Supervisor.Kind.HOLDER, description, options);
    return supervisor.start(
        new SessionWorker(supervisor, member, options, requireNonNull(work))::run);
  }
}
