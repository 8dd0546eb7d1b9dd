package holdfast

import (
	"errors"
	"time"
)

// TimeZone sets the IANA time zone, such as "Europe/Berlin", in which the nodes
// evaluate the cron expression of [Client.Schedule]. The default is UTC.
func TimeZone(name string) Option {
	return func(o *options) error {
		o.schedule.TimeZone = name
		if name == "" {
			return errors.New("the name of the TimeZone is empty")
		}
		return o.require(recipeSchedule, "TimeZone")
	}
}

// CatchUp lets a starting [Client.Schedule] execute the latest run if that was due
// within d. The default is 30 seconds if the job executed the previous run, and otherwise 0.
func CatchUp(d time.Duration) Option {
	return func(o *options) error {
		catchUp := toMillis(d)
		o.schedule.CatchUp = &catchUp
		return errors.Join(o.require(recipeSchedule, "CatchUp"), inRange("CatchUp", d, 0, 3650*day))
	}
}

// Jitter delays each run of [Client.Schedule] by up to d, which spreads the jobs
// that share a schedule. All clients compute the same delay.
func Jitter(d time.Duration) Option {
	return func(o *options) error {
		o.schedule.Jitter = toMillis(d)
		return errors.Join(o.require(recipeSchedule, "Jitter"), inRange("Jitter", d, 0, 3650*day))
	}
}

// StartDeadline skips a run of [Client.Schedule] that has not begun d after it was
// due, and reports it as missed. By default, a run can begin until the next is due.
func StartDeadline(d time.Duration) Option {
	return func(o *options) error {
		o.schedule.StartDeadline = toMillis(d)
		return errors.Join(o.require(recipeSchedule, "StartDeadline"), inRange("StartDeadline", d, time.Second, 3650*day))
	}
}

// MaxPartitions limits how many partitions this worker of [Client.Partitions] takes.
func MaxPartitions(n int) Option {
	return func(o *options) error {
		o.maxPartitions = n
		return errors.Join(o.require(recipePartitions, "MaxPartitions"), inRange("MaxPartitions", n, 1, 10_000))
	}
}

// HealthyAfter sets how long the work of [Client.Partitions] must run for its next
// failure to be the first in a row. Set it above the longest timeout after which the
// work fails. The default is three minutes, or 32 times [RetryDelay] if that is more.
func HealthyAfter(d time.Duration) Option {
	return func(o *options) error {
		o.healthyAfter = d
		return errors.Join(o.require(recipePartitions, "HealthyAfter"), inRange("HealthyAfter", d, time.Millisecond, 3650*day))
	}
}
