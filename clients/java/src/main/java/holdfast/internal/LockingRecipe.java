package holdfast.internal;

import holdfast.Computation;
import holdfast.LockHeldException;
import holdfast.QueuePosition;
import holdfast.Work;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The ways to hold a lock or a multi-lock.
 *
 * @param <G> what work gets
 * @param <H> what the caller of {@code acquire} gets
 */
abstract class LockingRecipe<S, G, H> extends Recipe<S> {
  final List<String> names;

  LockingRecipe(Engine engine, List<String> names, Options options) {
    super(engine, options);
    this.names = names;
    Option.checkRange(
        "minimum hold time in milliseconds",
        options.get(Option.MIN_HOLD),
        0L,
        options.get(Option.MAX_HOLD, Long.MAX_VALUE));
  }

  abstract Json acquireBody();

  abstract G toGrant(Holding holding);

  abstract H toHeld(Holding holding);

  public S withMinHold(Duration minHold) {
    return with(options.with(Option.MIN_HOLD, minHold));
  }

  public S withMaxWait(Duration maxWait) {
    return with(options.with(Option.MAX_WAIT, maxWait));
  }

  public S withMetadata(Map<String, ?> metadata) {
    return with(options.withMetadata(Metadata.of(metadata)));
  }

  public S withQueueListener(Consumer<? super QueuePosition> listener) {
    return with(options.withQueueListener(listener));
  }

  public <X extends Exception> void runLocked(Work<? super G, X> work)
      throws X, InterruptedException {
    run(hold(options), work);
  }

  public <T extends @Nullable Object, X extends Exception> T callLocked(
      Computation<? super G, T, X> work) throws X, InterruptedException {
    Holding holding = hold(options);
    try {
      return holding
          .run(() -> LazyResults.reject(work.call(toGrant(holding)), names.getFirst()))
          .<X>get();
    } finally {
      holding.abandon();
    }
  }

  public <X extends Exception> boolean tryRunLocked(Work<? super G, X> work)
      throws X, InterruptedException {
    Holding holding = tryHold();
    if (holding != null) {
      run(holding, work);
    }
    return holding != null;
  }

  public H acquire() throws InterruptedException {
    return handOver(hold(options)).orElseThrow();
  }

  public Optional<H> tryAcquire() throws InterruptedException {
    Holding holding = tryHold();
    return holding == null ? Optional.empty() : handOver(holding);
  }

  /** Creates everything that the caller gets, because even the {@code Optional} needs memory. */
  private Optional<H> handOver(Holding holding) {
    try {
      holding.reportGrant();
      holding.keepers.forEach(LockKeeper::handOver);
      return Optional.of(toHeld(holding));
    } catch (RuntimeException | Error e) {
      holding.abandon();
      throw e;
    }
  }

  private <X extends Exception> void run(Holding holding, Work<? super G, X> work) throws X {
    try {
      holding.run(Execution.bind(work, toGrant(holding))).<X>get();
    } finally {
      holding.abandon();
    }
  }

  private @Nullable Holding tryHold() throws InterruptedException {
    try {
      return hold(options.with(Option.MAX_WAIT, options.get(Option.MAX_WAIT, 0)));
    } catch (LockHeldException _) {
      return null;
    }
  }

  private Holding hold(Options effective) throws InterruptedException {
    Cancellation scope = options.scope(engine);
    return new Acquisition(engine, names, effective, acquireBody(), scope).acquire(scope);
  }
}
