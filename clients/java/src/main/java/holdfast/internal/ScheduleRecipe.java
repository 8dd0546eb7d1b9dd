package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.ScheduledJob;
import holdfast.ScheduledRun;
import holdfast.Work;
import holdfast.Worker;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.function.Consumer;

/** The options of a scheduled job, which starts a {@link Scheduler}. */
final class ScheduleRecipe extends Recipe<ScheduledJob> implements ScheduledJob {
  private final String name;
  private final Json schedule;

  ScheduleRecipe(Engine engine, String name, Json schedule, Options options) {
    super(engine, options);
    this.name = name;
    this.schedule = schedule;
  }

  @Override
  ScheduledJob with(Options changed) {
    return new ScheduleRecipe(engine, name, schedule, changed);
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public ScheduledJob withTimeZone(ZoneId zone) {
    // Java calls UTC "Z", which is not an IANA name.
    String id = zone.normalized().equals(ZoneOffset.UTC) ? "UTC" : zone.getId();
    if (!ZoneId.getAvailableZoneIds().contains(id)) {
      throw new IllegalArgumentException(
          "invalid time zone " + id + ": use an IANA name, such as Europe/Berlin");
    }
    return new ScheduleRecipe(engine, name, schedule.copy().put("timeZone", id), options);
  }

  @Override
  public ScheduledJob withMaxAttempts(int attempts) {
    return with(options.with(Option.MAX_ATTEMPTS, attempts));
  }

  @Override
  public ScheduledJob withRetryDelay(Duration delay) {
    return with(options.with(Option.RETRY_DELAY, delay));
  }

  @Override
  public ScheduledJob withCatchUp(Duration catchUp) {
    return with(options.with(Option.CATCH_UP, catchUp));
  }

  @Override
  public ScheduledJob withJitter(Duration jitter) {
    return with(options.with(Option.JITTER, jitter));
  }

  @Override
  public ScheduledJob withStartDeadline(Duration deadline) {
    return with(options.with(Option.START_DEADLINE, deadline));
  }

  @Override
  public ScheduledJob withDrain(Duration drain) {
    return with(options.with(Option.DRAIN, drain));
  }

  @Override
  public ScheduledJob withErrorHandler(Consumer<? super HoldfastException> handler) {
    return with(options.withErrorHandler(handler));
  }

  @Override
  public Worker start(Work<? super ScheduledRun, ?> work) {
    var supervisor =
        new Supervisor(engine, Supervisor.Kind.SCHEDULER, "job \"" + name + "\"", options);
    Json fields =
        options.toJson(Option.CATCH_UP, Option.JITTER, Option.START_DEADLINE).putAll(schedule);
    var scheduler = new Scheduler(supervisor, name, options, fields, requireNonNull(work));
    engine.schedules.add(name, supervisor.stopping);
    return supervisor.start(scheduler::run);
  }
}
