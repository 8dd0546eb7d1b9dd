// Computes the scheduled times of a job, in Unix milliseconds, without reading a clock. A run is named after its
// scheduled time, so every machine must compute the same times regardless of its time zone and start time.

/** Returns the first scheduled time later than `after`, or null if there is none. */
export type Timetable = (after: number) => number | null

/**
 * The minimum interval between runs. Firing every second is nearly always an extra `*` in the cron expression, and the
 * job's run history would cover less than two minutes.
 */
export const gapMinMs = 2000
/** How many consecutive times are checked against the minimum interval: enough to cover a minute. */
const timesChecked = 32
const intervalsMax = 16

/**
 * Says why a timetable is rejected: it never fires after `from`, or fires too often. Returns null if it is usable.
 * `cron` is its expression, or null if a function computes its times.
 */
export function whyUnusable(next: Timetable, { from, cron }: { from: number; cron: string | null }): string | null {
  let time = next(from)
  if (time === null) return 'never fires: no future date matches it'
  const isCron = cron !== null
  // Only a sixth field can name seconds. In a time zone, the search below would be a quarter of the cost of `schedule`.
  if (isCron && cron.trim().split(/\s+/).length < 6) return null
  let wholeMinuteGaps = 0
  for (let count = 0; count < timesChecked; count++) {
    const later = next(time)
    if (later === null) break
    if (later - time < gapMinMs) {
      const hint = isCron ? ' (in a cron expression with six fields, the first field is seconds)' : ''
      return `fires constantly: runs must be at least ${gapMinMs} ms apart${hint}`
    }
    // A gap of whole minutes shows that a cron expression has only one value for the second. One such gap could come from
    // daylight saving time. Stopping after two saves most of the 30 ms that a node would spend on a new scheduler.
    if ((later - time) % 60_000 === 0) wholeMinuteGaps++
    if (isCron && wholeMinuteGaps === 2) break
    time = later
  }
  return null
}

/** What `cached` remembers about one timetable. */
export interface KnownTimes {
  intervals: readonly { readonly after: number; readonly time: number | null }[]
}

/**
 * Remembers the latest intervals that are known to contain no scheduled time. A scheduler asks about the same period
 * again and again, and one decision for a nightly job takes 10 ms without this and 0.5 ms with it.
 */
export function cached(next: Timetable, known: KnownTimes = { intervals: [] }): Timetable {
  return (after) => {
    const interval = known.intervals.find((each) => each.after <= after && after < (each.time ?? Infinity))
    if (interval !== undefined) return interval.time
    const time = next(after)
    known.intervals = [{ after, time }, ...known.intervals.filter((each) => each.time !== time)].slice(0, intervalsMax)
    return time
  }
}

/**
 * Finds the last scheduled time between `first` (itself one) and `now`. It bisects, as the clock may have jumped by
 * years.
 */
export function lastDue(next: Timetable, { first, now }: { readonly first: number; readonly now: number }): number {
  let due = first
  let until = now
  // Usually no time follows the first, which bisecting would take dozens of steps to find out.
  while (due < until && (next(due) ?? Infinity) <= now) {
    const middle = Math.floor((due + until) / 2)
    const later = next(middle)
    if (later !== null && later <= now) due = later
    else until = middle
  }
  return due
}

/** Names a run after its scheduled time, for example `2026-12-24T23:59:00Z`. */
export function runNameOf(planned: number): string {
  return new Date(planned).toISOString().replace('.000Z', 'Z')
}
