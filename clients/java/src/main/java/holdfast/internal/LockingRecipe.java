package holdfast.internal;

import holdfast.Computation;
import holdfast.LockHeldException;
import holdfast.Work;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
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

  public <X extends Exception> void runLocked(Work<? super G, X> work)
      throws X, InterruptedException {
    run(hold(options), work);
  }

  public <T extends @Nullable Object, X extends Exception> T callLocked(
      Computation<? super G, T, X> work) throws X, InterruptedException {
    Holding holding = hold(options);
    return holding.run(() -> work.call(toGrant(holding))).<X>get();
  }

  public <X extends Exception> boolean tryRunLocked(Work<? super G, X> work)
      throws X, InterruptedException {
    Optional<Holding> holding = tryHold();
    if (holding.isPresent()) {
      run(holding.get(), work);
    }
    return holding.isPresent();
  }

  public H acquire() throws InterruptedException {
    return toHeld(hold(options));
  }

  public Optional<H> tryAcquire() throws InterruptedException {
    return tryHold().map(this::toHeld);
  }

  private <X extends Exception> void run(Holding holding, Work<? super G, X> work) throws X {
    holding.run(Execution.bind(work, toGrant(holding))).<X>get();
  }

  private Optional<Holding> tryHold() throws InterruptedException {
    try {
      return Optional.of(hold(options.with(Option.MAX_WAIT, options.get(Option.MAX_WAIT, 0))));
    } catch (LockHeldException busy) {
      return Optional.empty();
    }
  }

  private Holding hold(Options effective) throws InterruptedException {
    return new Acquisition(engine, names, effective, acquireBody(), engine.closing)
        .acquire(engine.closing);
  }
}
