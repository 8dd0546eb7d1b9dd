// Tests what `holdfast schedule` prints when it starts.
import t from 'tap'
import { describeNextRuns, ignoredZoneWarnings } from '../../src/cli/output/schedule-start.ts'

t.test('the next runs have the weekday and the time of their zone, also across a clock change', async (t) => {
  const times = [new Date('2027-03-27T23:00:00Z'), new Date('2027-03-28T22:00:00Z')]
  t.same(describeNextRuns('report', times, 'Europe/Berlin'), [
    'scheduled report; the next run is due at 2027-03-27T23:00:00.000Z',
    'next runs in the time zone Europe/Berlin: Sun Mar 28 2027 00:00:00, Mon Mar 29 2027 00:00:00',
  ])
})

t.test('TZ and CRON_TZ cause a warning of one line each, unless they mean UTC', async (t) => {
  t.match(ignoredZoneWarnings({ TZ: 'Etc/GMT+1', CRON_TZ: 'a\nb' }), [/CRON_TZ=a.+b is ignored/, / TZ=Etc\/GMT\+1 is/])
  for (const TZ of [undefined, '', 'UTC', ':Etc/UTC', 'UTC0']) t.same(ignoredZoneWarnings({ TZ }), [])
})
