// Tests what `holdfast schedule` checks and prints when it starts.
import t from 'tap'
import { checkZoneVariables } from '../../src/cli/common/zone-variables.ts'
import { describeNextRuns } from '../../src/cli/output/schedule-start.ts'

t.test('the next runs have the weekday and the time of their zone, also across a clock change', async (t) => {
  const times = [new Date('2027-03-27T23:00:00Z'), new Date('2027-03-28T22:00:00Z')]
  t.same(describeNextRuns('report', times, 'Europe/Berlin'), [
    'scheduled report; the next run is due at 2027-03-27T23:00:00.000Z',
    'next runs in the time zone Europe/Berlin: Sun Mar 28 2027 00:00:00, Mon Mar 29 2027 00:00:00',
  ])
})

t.test('CRON_TZ is an error and TZ causes a warning, unless they mean UTC', async (t) => {
  t.throws(() => checkZoneVariables({ CRON_TZ: 'a\nb' }), { message: /^CRON_TZ=a.+b is set.*--time-zone/ })
  t.match(checkZoneVariables({ TZ: 'Etc/GMT+1' }), / TZ=Etc\/GMT\+1 is ignored/)
  for (const zone of [undefined, '', 'UTC', ':Etc/UTC', 'UTC0'])
    t.equal(checkZoneVariables({ TZ: zone, CRON_TZ: zone }), null)
})
