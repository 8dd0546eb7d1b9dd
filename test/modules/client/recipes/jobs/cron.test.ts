// Cron expressions from other schedulers mean what their authors meant, cause a warning, or are rejected.
import t from 'tap'
import assert from 'node:assert/strict'
import { Cron } from 'croner'
import type { When } from '../../../../../src/client/index.ts'
import { createStoredParser, cronTimetableOf, timetableOf } from '../../../../../src/client/recipes/jobs/timetable.ts'
import { isHoldfastError } from '../../../../../src/client/types/errors.ts'
import { fc } from '../../../../support/fast-check.ts'

const warnings: string[] = []
t.intercept(process, 'emitWarning', { value: (message: string) => void warnings.push(message) })

type CronWhen = Exclude<When, Function>

/** Returns the next two times, and the warnings. January 1, 2027 is a Friday. */
function read(when: CronWhen, from = '2027-01-01T00:00:01Z'): string[] {
  warnings.length = 0
  const next = cronTimetableOf(when)
  const first = next(Date.parse(from)) ?? NaN
  const times = [first, next(first) ?? NaN].map((time) => new Date(time).toISOString().slice(5, 16))
  return [times.join(' '), ...warnings]
}

t.test('unambiguous expressions are read without a warning', async (t) => {
  const meanings = {
    '0 0/5 * * * ?': '01-01T00:05 01-01T00:10',
    '5/20 * * * *': '01-01T00:05 01-01T00:25',
    '0 0 12 1/1 * ? *': '01-01T12:00 01-02T12:00',
    '0 15 10 ? * FRIL': '01-29T10:15 02-26T10:15',
    '0 15 10 ? * MON#2 *': '01-11T10:15 02-08T10:15',
    '0 0 9 ? * 0-1 *': '01-03T09:00 01-04T09:00',
    '0 0 9 * * 1': '01-04T09:00 01-11T09:00',
    '0 9 ? * 1': '01-04T09:00 01-11T09:00',
    '0 0 ? ? ? ?': '01-01T01:00 01-01T02:00',
    '0 22 1-7 * +SAT': '01-02T22:00 02-06T22:00',
    '@every 90m': '01-01T01:30 01-01T03:00',
    ' @EVERY  1h30m ': '01-01T01:30 01-01T03:00',
    '@every 7d': '01-07T00:00 01-14T00:00',
    '0 9 */2 * +MON': '01-11T09:00 01-25T09:00',
    '0 9 */2 * *': '01-01T09:00 01-03T09:00',
  }
  for (const [cron, times] of Object.entries(meanings)) t.same(read(cron), [times], cron)
  for (const timeZone of ['UTC', 'GMT', 'CET', 'JST']) t.equal(read({ cron: '@daily', timeZone }).length, 1, timeZone)
  t.equal(cronTimetableOf('2027-03-01 10:00:00')(0), Date.parse('2027-03-01T10:00Z'))
  t.equal(cronTimetableOf('2027-03-01T10:00:00.5')(0), Date.parse('2027-03-01T10:00Z'))
})

t.test('two day fields cause one warning, which says how they were read', async (t) => {
  const readings: [CronWhen, string, RegExp][] = [
    ['0 9 */1 * 1', '01-04T09:00 01-11T09:00', /match both day fields/],
    ['0 9 */2 * 1', '01-11T09:00 01-25T09:00', /match both day fields/],
    ['0 9 1-7 * */7', '01-03T09:00 02-07T09:00', /match both day fields/],
    ['0 0 9 2 * MON', '01-02T09:00 01-04T09:00', /match either day field/],
    ['0 9 2 * MON', '01-02T09:00 01-04T09:00', /match either day field.* Celery and APScheduler/],
    ['0 9 1-31/2 * MON', '01-01T09:00 01-03T09:00', /match either day field/],
  ]
  for (const [when, times, warning] of readings) t.match(read(when), { length: 2, 0: times, 1: warning }, times)
})

t.test('input that would be misread is rejected with the reason', async (t) => {
  const rejected: Record<string, readonly unknown[]> = {
    AWS: ['0 12 * * ? *', '*/5 * * * ? *', '0 2 ? * * *', '0 8 1 * ? 2027', 'cron(0 12 * * ? *)', 'rate(5 minutes)'],
    'Sunday in Quartz': ['0 15 10 ? * 6L *', '0 15 10 ? * 2-6 2027', '0 0/5 * ? * 2-6', '0 15 10 ? * 2-6'],
    'Europe/Berlin has no effect': [{ cron: '@every 24h', timeZone: 'Europe/Berlin' }],
    'pass only cron and timeZone': [{ cron: '@daily', timeZone: 'UTC', catchUpMs: 1 }],
    'with the units s, m, h or d': ['@every', '@every 90', '@every -5m', '@every 1w', '@every 1h 30m', '@every 1M'],
    'whole seconds, from 2s to 366d': ['@every 0', '@every 1s', '@every 2500ms', '@every 366d1s'],
    'not a valid cron expression': ['Mon Mar 1 2027 10:00:00', 'CRON_TZ=Europe/Berlin 30 2 * * *', 'TZ=UTC @daily'],
    'list the days': ['0 0 0 ? * MON/2', '0 0 * * 1/2', '0 0 9 * * */2'],
    'is ambiguous, and Node.js reads it as': ['BST', 'bst', 'AST', 'CST', 'EST', 'ist', 'MST', 'PST'].map(
      (timeZone) => ({ cron: '@daily', timeZone }),
    ),
    'did you mean timeZone': ['tz', 'timezone'].map((key) => ({ cron: '@daily', [key]: 'UTC' })),
  }
  for (const [reason, inputs] of Object.entries(rejected))
    for (const when of inputs)
      t.throws(() => read(when as CronWhen), { code: 'invalid_option', message: new RegExp(reason) }, reason)
})

t.test('an ambiguous schedule that a cluster has stored keeps its times', async (t) => {
  const stored = [
    ['@every 24h', 'Europe/Berlin', '2027-01-02T00:00Z'],
    ['0 0 9 * * */2', 'UTC', '2027-01-02T09:00Z'],
    ['0 15 10 ? * 2-6', 'UTC', '2027-01-01T10:15Z'],
    ['0 9 1 7 *', 'EST', '2027-07-01T14:00Z'],
    ['0 9 1 7 *', 'ist', '2027-07-01T03:30Z'],
  ] as const
  for (const [cron, timeZone, time] of stored)
    t.equal(createStoredParser()({ cron, timeZone })?.(Date.parse('2027-01-01T00:00:01Z')), Date.parse(time), cron)
})

t.test('an interval gives the next of its multiples since the Unix epoch, whenever it is asked', async () => {
  const seconds = fc.integer({ min: 2, max: 366 * 86_400 })
  const property = fc.property(seconds, fc.integer({ min: 0, max: Date.parse('2100-01-01') }), (count, from) => {
    const intervalMs = count * 1000
    const next = cronTimetableOf(`@every ${count}s`)
    const time = next(from) ?? NaN
    assert.equal(time % intervalMs, 0)
    assert.ok(from < time && time <= from + intervalMs)
    assert.equal(next(time), time + intervalMs)
  })
  await fc.assert(property)
})

t.test('any text after @every is either an interval or an invalid option', async () => {
  const unit = fc.constantFrom('0', '1', '90', '9'.repeat(400), '.', '-', 'e', ' ', '\n', 'ms', 's', 'm', 'h', 'd', 'µ')
  const property = fc.property(fc.string({ unit, maxLength: 5 }), (text) => {
    let time: number
    try {
      time = cronTimetableOf(`@every ${text}`)(0) ?? NaN
    } catch (error) {
      return assert.ok(isHoldfastError(error) && error.code === 'invalid_option')
    }
    assert.ok(time >= 2000 && new Date(time).getUTCMilliseconds() === 0)
  })
  await fc.assert(property, { numRuns: 1000 })
})

t.test('days that never match are recognized in one cycle of calendars, and the rarest days still match', async (t) => {
  const searches = t.capture(Cron.prototype, 'nextRun', Object(Cron.prototype).nextRun)
  const never = cronTimetableOf('0 0 0 1 * +MON#2 2026/1')
  t.same([never(0), searches().length], [null, 1])
  const years = [0, 1, 2, 3, 4, 5, 6].map((weekday) => {
    const time = cronTimetableOf(`0 0 0 29 2 +${weekday} 2090/1`)(0)
    return new Date(time ?? NaN).getUTCFullYear()
  })
  t.same(years, [2128, 2112, 2124, 2096, 2120, 2092, 2116])
})

t.test('runs that are a second apart are rejected even if the first gaps are long', async (t) => {
  for (const cron of ['0,1 30 2 * * *', '0,59 0,10,20,21 * * * *']) {
    const start = () => timetableOf({ cron, timeZone: 'Europe/Berlin' }, Date.parse('2027-03-27T12:00Z'))
    t.throws(start, /fires constantly/, cron)
  }
})

t.test('a time in a daylight saving gap that ends at midnight runs at the end of the gap', async (t) => {
  const nuuk = (cron: string, from: string) => read({ cron, timeZone: 'America/Nuuk' }, from)
  for (const from of ['2027-03-27T12:00Z', '2027-03-28T00:59:59.999Z'])
    for (const cron of ['30 23 * * *', '0 23 * * *']) t.match(nuuk(cron, from), [/^03-28T01:00 03-29T00:/])
  t.same(nuuk('0,30 22,23 * * *', '2027-03-28T00:15Z'), ['03-28T00:30 03-28T01:00'])
  t.same(nuuk('30 23 27 3 *', '2026-07-01T00:00Z'), ['03-28T01:00 03-28T00:30'])
  t.same(nuuk('*/30 23 * * *', '2027-03-27T12:00Z'), ['03-29T00:00 03-29T00:30'], 'an interval job skips the gap')
})

t.test('no time of an accepted expression differs from its time in earlier releases', async () => {
  const field = (...values: string[]) => fc.constantFrom('*', '?', '*/2', '1', '1-5', '2,4', '2/3', ...values)
  const fields = fc.tuple(field('0'), field('30'), field('23'), field('L'), field('MAR'), field('MON', '+1', '5L'))
  const zones = fc.constantFrom('UTC', 'Europe/Berlin', 'America/Santiago', 'Australia/Lord_Howe')
  const starts = fc.integer({ min: Date.parse('2027-01-01'), max: Date.parse('2028-01-01') })
  const property = fc.property(fields, fc.nat(1), zones, starts, (all, skipped, timeZone, from) => {
    const cron = all.slice(skipped).join(' ')
    let time: number | null
    try {
      time = cronTimetableOf({ cron, timeZone })(from)
    } catch (error) {
      return assert.ok(isHoldfastError(error) && error.code === 'invalid_option')
    }
    if (time === null || cron.includes('2/3')) return
    const earlier = new Cron(cron, { timezone: timeZone, fixedTimeRule: 'no-wildcard' })
    assert.equal(earlier.nextRun(new Date(time - 1))?.getTime(), time)
  })
  await fc.assert(property, { numRuns: 500 })
})
