package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.Election;
import holdfast.HoldfastException;
import holdfast.Leader;
import holdfast.Leadership;
import holdfast.QueuePosition;
import holdfast.Work;
import holdfast.Worker;
import java.util.Optional;
import java.util.function.Consumer;

/** The options of an election, which starts a {@link Candidate} or a {@link LeaderObserver}. */
final class ElectionRecipe extends Recipe<Election> implements Election {
  private final String name;

  ElectionRecipe(Engine engine, String name, Options options) {
    super(engine, options);
    this.name = name;
  }

  @Override
  Election with(Options changed) {
    return new ElectionRecipe(engine, name, changed);
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public Election withValue(String value) {
    return with(options.withMetadata(Metadata.EMPTY.withValue(requireNonNull(value))));
  }

  @Override
  public Election withQueueListener(Consumer<? super QueuePosition> listener) {
    return with(options.withQueueListener(listener));
  }

  @Override
  public Election withErrorHandler(Consumer<? super HoldfastException> handler) {
    return with(options.withErrorHandler(handler));
  }

  @Override
  public Worker start(Work<? super Leadership, ?> work) {
    var supervisor =
        new Supervisor(engine, Supervisor.Kind.HOLDER, "election \"" + name + "\"", options);
    if (options.session() != null) {
      supervisor.stopping.follow(options.scope(engine));
    }
    return supervisor.start(new Candidate(supervisor, name, options, requireNonNull(work))::run);
  }

  @Override
  public Optional<Leader> leader() throws InterruptedException {
    return LeaderObserver.leaderIn(engine.call(LeaderObserver.read(name), engine.closing));
  }

  @Override
  public Worker observe(Consumer<? super Optional<Leader>> listener) {
    var supervisor =
        new Supervisor(engine, Supervisor.Kind.OBSERVER, "observer of \"" + name + "\"", options);
    return supervisor.start(new LeaderObserver(supervisor, name, requireNonNull(listener))::run);
  }
}
