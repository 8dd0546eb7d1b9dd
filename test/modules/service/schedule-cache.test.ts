// Tests what a node remembers about the schedules of its callers.
import assert from 'node:assert/strict'
import t from 'tap'
import { queryObjects } from 'node:v8'
import { Cron } from 'croner'
import { answer } from '../../../src/service/workers/next-run.ts'
import { RecentMap } from '../../../src/service/workers/recent-map.ts'
import { scheduleOf } from '../../../src/service/workers/schedule-cache.ts'

const now = Date.parse('2027-01-01T00:00Z')

t.test('the times and warnings of a schedule outlast a call, separately for each time zone', async (t) => {
  const searches = t.capture(Cron.prototype, 'nextRun', Object(Cron.prototype).nextRun)
  const nextIn = (timeZone: string) => scheduleOf({ cron: '0 9 * * *', timeZone }).timetable(now)
  for (const isFirst of [true, false]) {
    t.same(['UTC', 'Europe/Berlin'].map(nextIn), ['2027-01-01T09:00Z', '2027-01-01T08:00Z'].map(Date.parse))
    t.equal(searches().length > 0, isFirst)
    t.match(scheduleOf({ cron: '@daily', timeZone: 'EST' }).warnings, [/EST is ambiguous/])
    t.throws(() => scheduleOf({ cron: 'never', timeZone: 'UTC' }), /not a valid cron expression/)
  }
})

t.test("an expression with a warning is not parsed again for its scheduler's later calls", async (t) => {
  const question = { job: 'report', cron: '0 9 1 * MON', now, history: { runs: [], isPartial: false } }
  const first = answer(question)
  assert('response' in first)
  t.match(first.response.warnings, [/either day field/])
  const searches = t.capture(Cron.prototype, 'nextRun', Object(Cron.prototype).nextRun)
  t.hasProp(answer({ ...question, cursor: first.response.cursor }), 'response')
  t.equal(searches().length, 0)
})

t.test('no parsed expression is kept', async (t) => {
  for (let minute = 0; minute < 60; minute++) scheduleOf({ cron: `${minute} 2 * * *`, timeZone: 'UTC' }).timetable(now)
  // The stack and the compiler can still refer to a few.
  t.ok(queryObjects(Cron, { format: 'count' }) < 10)
})

t.test('all schedules of a time zone share its date formats, however its name is spelled', async (t) => {
  scheduleOf({ cron: '0 3 * * *', timeZone: 'Asia/Tokyo' }).timetable(now)
  const uses = t.intercept(Intl, 'DateTimeFormat')
  scheduleOf({ cron: '0 4 * * *', timeZone: 'ASIA/tokyo' }).timetable(now)
  t.equal(uses().length, 0)
})

t.test('a full map evicts the entry that was set least recently', async (t) => {
  const map = new RecentMap<null>(2)
  for (const key of ['a', 'b', 'a', 'c', 'c']) map.set(key, null)
  t.same([...map.keys()], ['a', 'c'])
})
