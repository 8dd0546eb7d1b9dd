import t from 'tap'
import { SharedTimetables, timetableOf } from '../../../../../src/client/recipes/jobs/timetable.ts'
import { lastDue, runNameOf, whyUnusable } from '../../../../../src/scheduling/jobs/timetable.ts'
import type { When } from '../../../../../src/client/index.ts'

// Use an unusual time zone, to show that no result depends on the machine's zone.
process.env['TZ'] = 'America/St_Johns'

const hour = 3_600_000
const berlin = (cron: string): When => ({ cron, timeZone: 'Europe/Berlin' })
const fullHours = (after: Date) => new Date((Math.floor(after.getTime() / hour) + 1) * hour)

function planned(when: When, from: string, count: number): readonly string[] {
  let time = Date.parse(from)
  const next = timetableOf(when, time)
  return Array.from({ length: count }, () => runNameOf((time = next(time) ?? NaN)))
}

t.test('runs are named by their planned time in UTC', async (t) => {
  t.same(planned(' 59 23\t* * *\r\n', '2026-12-24T12:00Z', 1), ['2026-12-24T23:59:00Z'])
  t.same(planned(berlin('@daily'), '2026-12-24T12:00Z', 1), ['2026-12-24T23:00:00Z'])
  t.same(planned('0 0 29 2 *', '2026-12-24T12:00Z', 1), ['2028-02-29T00:00:00Z'])
  t.same(planned(fullHours, '2026-12-24T12:00Z', 1), ['2026-12-24T13:00:00Z'])
})

t.test('a nightly job runs exactly once when daylight saving time starts and when it ends', async (t) => {
  const nightly = berlin('30 2 * * *')
  t.same(planned(nightly, '2027-03-27T12:00Z', 2), ['2027-03-28T01:00:00Z', '2027-03-29T00:30:00Z'])
  t.same(planned(nightly, '2027-10-30T12:00Z', 2), ['2027-10-31T00:30:00Z', '2027-11-01T01:30:00Z'])
})

t.test('a twice-daily job runs once per scheduled time across daylight saving changes', async (t) => {
  const twiceDaily = berlin('30 2,14 * * *')
  t.same(planned(twiceDaily, '2027-03-27T20:00Z', 2), ['2027-03-28T01:00:00Z', '2027-03-28T12:30:00Z'])
  t.same(planned(twiceDaily, '2027-10-30T20:00Z', 2), ['2027-10-31T00:30:00Z', '2027-10-31T13:30:00Z'])
})

t.test('an hourly job runs every hour across both daylight saving changes', async (t) => {
  for (const day of ['2027-03-28', '2027-10-31'])
    t.same(
      planned(berlin('30 * * * *'), `${day}T00:00Z`, 3),
      [0, 1, 2].map((at) => `${day}T0${at}:30:00Z`),
    )
})

t.test('machines that start at any time around a daylight saving change schedule the same runs', async (t) => {
  const changes = {
    'Europe/Berlin': ['2027-03-28T01:00Z', '2027-10-31T01:00Z'],
    'America/Santiago': ['2027-04-04T03:00Z', '2027-09-05T04:00Z'],
    'Australia/Lord_Howe': ['2027-04-03T15:00Z', '2027-10-02T15:30Z'],
  }
  const strays: string[] = []
  for (const [timeZone, moments] of Object.entries(changes)) {
    for (const cron of [
      '30 2 * * *',
      '0 0 * * *',
      '15,45 1-3 * * *',
      '*/20 * * * *',
      '*/20 2,23 * * *',
      '10 */2 * * *',
    ]) {
      const next = timetableOf({ cron, timeZone }, 0)
      for (const change of moments.map(Date.parse)) {
        let due = change - 25 * hour
        for (let start = change - 2 * hour; start < change + 2 * hour; start += hour / 12) {
          while (due <= start) due = next(due) ?? Infinity
          if (next(start) !== due) strays.push(`${cron} ${timeZone} from ${runNameOf(start)}`)
        }
      }
    }
  }
  t.same(strays, [])
})

t.test('the last run that was due is found in few steps, also after years', async (t) => {
  let steps = 0
  const next = timetableOf('*/2 * * * * *', 0)
  for (const now of [2_000, 3_999, 4_000, 1e12 + 1_999])
    t.equal(
      lastDue((after) => (steps++, next(after)), { first: 2_000, now }),
      now - (now % 2_000),
    )
  t.ok(steps < 100)
})

t.test('the only run that was due is found in one step', async (t) => {
  let steps = 0
  const next = timetableOf('@daily', 0)
  const due = lastDue((after) => (steps++, next(after)), { first: 24 * hour, now: 47 * hour })
  t.same([due, steps], [24 * hour, 1])
})

t.test('an expression without seconds is checked in one step', async (t) => {
  let steps = 0
  const cron = ' 30 2 * * * '
  const next = timetableOf(cron, 0)
  const fault = whyUnusable((after) => (steps++, next(after)), { from: 0, cron })
  t.same([fault, steps], [null, 1])
})

t.test('schedules share a timetable only if they have the same expression and zone', async (t) => {
  const shared = new SharedTimetables()
  const daily = timetableOf('@daily', 0, shared)
  t.equal(timetableOf({ cron: '@daily', timeZone: 'UTC' }, hour, shared), daily)
  t.same(
    [berlin('@daily'), '@hourly'].map((when) => timetableOf(when, 0, shared)(0)),
    [23 * hour, hour],
  )
})

t.test('a shared timetable is checked again for each schedule', async (t) => {
  const shared = new SharedTimetables()
  const timetable = timetableOf('0 0 0 1 1 * 2020', 0, shared)
  t.throws(() => timetableOf('0 0 0 1 1 * 2020', timetable(0) ?? NaN, shared), /never fires/)
})

t.test('a schedule that is malformed, or fires never or constantly, is rejected with the cause', async (t) => {
  const wrong: Readonly<Record<string, readonly unknown[]>> = {
    'never fires': ['0 0 30 2 *', '0 0 0 1 1 * 2020', () => null],
    'fires constantly': [
      '* * * * * *',
      '* 0 3 * * *',
      '0,10,20,30,59 * * * * *',
      (after: Date) => new Date(+after + 1),
    ],
    'is not a valid cron expression': [
      '',
      'daily',
      '02:30',
      '61 * * * *',
      '*/0 * * * *',
      '@reboot',
      '0 3 * * * ./backup.sh',
    ],
    'the name of a time zone': ['Berlin', '', undefined].map((timeZone) => ({ cron: '@daily', timeZone })),
    'or a function': [undefined, null, 60_000, new Date(), {}],
    'returns null or a Date later': [(after: Date) => after, () => {}, () => new Date(NaN), async () => null],
    'fixed times': [(after: Date) => new Date(+after + hour)],
  }
  for (const [cause, plans] of Object.entries(wrong)) {
    for (const when of plans)
      t.throws(() => timetableOf(when as When, 18e11), { code: 'invalid_option', message: new RegExp(cause) }, cause)
  }
})
