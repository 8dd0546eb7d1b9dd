// Tests what `holdfast schedule` checks and prints when it starts.
import t from 'tap'
import { checkZoneVariables } from '../../../src/cli/common/zone-variables.ts'
import { describeNextRuns } from '../../../src/cli/output/schedule-start.ts'

t.test('the next runs have the weekday and the time of their zone, also across a clock change', async (t) => {
  const times = [new Date('2027-03-27T23:00:00Z'), new Date('2027-03-28T22:00:00Z')]
  t.same(describeNextRuns('report', times, 'Europe/Berlin'), [
    'scheduled report; the next run is due at 2027-03-27T23:00:00.000Z',
    'next runs in the time zone Europe/Berlin: Sun Mar 28 2027 00:00:00, Mon Mar 29 2027 00:00:00',
  ])
})

t.test('CRON_TZ is an error, unless it means UTC', async (t) => {
  t.throws(() => checkZoneVariables('* * * * *', { CRON_TZ: 'a\nb' }), { message: /^CRON_TZ=a.+b is set.*--time-zone/ })
  for (const zone of [undefined, '', 'UTC', ':Etc/UTC', 'UTC0', 'UTC+0', 'GMT-00:00'])
    t.doesNotThrow(() => checkZoneVariables('@daily', { TZ: zone, CRON_TZ: zone }))
})

t.test('TZ is an error if the expression has other times in that zone', async (t) => {
  for (const [zone, cron] of [
    ['Etc/GMT+1', '30 2 * * *'],
    ['Europe/London', '@daily'],
    [':Asia/Tokyo', '0 */2 * * *'],
    ['/usr/share/zoneinfo/Europe/Berlin', '*/5 * * * MON'],
    ['Europe/Berlin', '0 */5 * * * * 2099'],
    ['Europe/Berlin', '2099-01-01T00:00:00'],
    ['Asia/Kolkata', '@hourly'],
    ['CET-1CEST', '30 2 * * *'],
  ] as const)
    t.throws(() => checkZoneVariables(cron, { TZ: zone }), { message: /^TZ=.* is set.*--time-zone/ }, `${zone} ${cron}`)
})

t.test('TZ is accepted if the expression has the same times in that zone', async (t) => {
  for (const [zone, cron] of [
    ['Africa/Abidjan', '30 2 * * MON'],
    ['Europe/Berlin', '@hourly'],
    ['/usr/share/zoneinfo/Europe/Berlin', '7 * * * *'],
    ['America/Los_Angeles', '*/10 * * * * ?'],
    ['Asia/Tokyo', '0 */3 * * *'],
    ['Asia/Kolkata', '0,30 * * * *'],
    ['CET-1CEST', '*/5 * * * *'],
  ] as const)
    t.doesNotThrow(() => checkZoneVariables(cron, { TZ: zone }), `${zone} ${cron}`)
})
