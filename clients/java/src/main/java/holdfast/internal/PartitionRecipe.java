package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.Partition;
import holdfast.PartitionGroup;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.util.function.Consumer;

/** The options of a partition group, which starts a {@link PartitionWorker}. */
final class PartitionRecipe extends Recipe<PartitionGroup> implements PartitionGroup {
  private final String name;
  private final Json partitions;

  PartitionRecipe(Engine engine, String name, Json partitions, Options options) {
    super(engine, options);
    this.name = name;
    this.partitions = partitions;
  }

  @Override
  PartitionGroup with(Options changed) {
    return new PartitionRecipe(engine, name, partitions, changed);
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public PartitionGroup withMaxPartitions(int count) {
    return with(options.with(Option.MAX_PARTITIONS, count));
  }

  @Override
  public PartitionGroup withRetryDelay(Duration delay) {
    return with(options.with(Option.RESTART_DELAY, delay));
  }

  @Override
  public PartitionGroup withHealthyAfter(Duration duration) {
    return with(options.with(Option.HEALTHY_AFTER, duration));
  }

  @Override
  public PartitionGroup withErrorHandler(Consumer<? super HoldfastException> handler) {
    return with(options.withErrorHandler(handler));
  }

  @Override
  public Worker start(Work<? super Partition, ?> work) {
    var supervisor =
        new Supervisor(engine, Supervisor.Kind.HOLDER, "group \"" + name + "\"", options);
    Json fields =
        options
            .toJson(Option.MAX_PARTITIONS, Option.MAX_HOLD, Option.LOCK_DELAY, Option.RESTART_DELAY)
            .putAll(partitions);
    return supervisor.start(
        new PartitionWorker(supervisor, name, options, fields, requireNonNull(work))::run);
  }
}
