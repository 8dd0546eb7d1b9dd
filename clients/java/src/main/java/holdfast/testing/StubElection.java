package holdfast.testing;

import static java.util.Objects.requireNonNull;

import holdfast.Election;
import holdfast.HoldfastException;
import holdfast.Leader;
import holdfast.Leadership;
import holdfast.Work;
import holdfast.WorkFailedException;
import holdfast.Worker;
import holdfast.internal.Metadata;
import java.util.Optional;
import java.util.function.Consumer;

/** An election of a {@link StubSession}, in which each candidate leads at once, for one term. */
final class StubElection extends StubRecipe<Election> implements Election {
  private record Holder(long token, String owner, Optional<String> value) implements Leader {}

  private final String name;

  StubElection(StubSession session, String name, Metadata metadata) {
    super(session, metadata);
    this.name = name;
  }

  @Override
  Election with(Metadata changed) {
    return new StubElection(session, name, changed);
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public Election withValue(String value) {
    return with(metadata.withValue(requireNonNull(value)));
  }

  /** The worker throws the failure of its work instead, so that no test can miss it. */
  @Override
  public Election withErrorHandler(Consumer<? super HoldfastException> handler) {
    return this;
  }

  @Override
  public Worker start(Work<? super Leadership, ?> work) {
    StubLeadership term = session.grant(token -> new StubLeadership(name, token), metadata);
    return StubWorker.start(term.stop, () -> lead(term, work));
  }

  private void lead(StubLeadership term, Work<? super Leadership, ?> work) {
    try {
      work.run(term);
    } catch (Throwable e) {
      boolean isReaction = !term.isActive() && e instanceof HoldfastException;
      if (!isReaction) {
        throw new WorkFailedException(term, e);
      }
    } finally {
      term.end(StubSignal.RELEASED);
    }
    session.throwIfLost();
  }

  @Override
  public Optional<Leader> leader() {
    return session.latestLock(name).filter(StubLock::isActive).map(StubElection::toLeader);
  }

  private static Leader toLeader(StubLock lock) {
    Optional<String> value =
        Optional.ofNullable(lock.metadata().get("value")).map(Object::toString);
    return new Holder(lock.token(), "stub", value);
  }

  /** Reports only the current leader. */
  @Override
  public Worker observe(Consumer<? super Optional<Leader>> listener) {
    return StubWorker.start(new StubSignal(), () -> listener.accept(leader()));
  }
}
