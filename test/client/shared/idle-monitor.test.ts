// Tests when a client counts as idle, with the default policy on virtual time.
import t from 'tap'
import { defaultIdlePolicy, IdleMonitor } from '../../../src/client/shared/idle-monitor.ts'
import { VirtualEnvironment } from '../../support/client/virtual-environment.ts'

function start() {
  const time = new VirtualEnvironment(() => 'silence')
  const events: string[] = []
  const client = { hasLease: false, isBusy: () => client.hasLease, release: () => void events.push('release') }
  const monitor = new IdleMonitor(client, {
    policy: defaultIdlePolicy,
    setBackgroundTimer: (delayMs, fire) => time.setTimer(delayMs, fire),
    closeIdleConnections: () => void events.push('disconnect'),
    onActivity: (isActive) => void events.push(isActive ? 'active' : 'inactive'),
  })
  monitor.recordUse()
  return { time, events, client, monitor }
}

t.test('a client that is used every minute never becomes idle', async (t) => {
  const { time, events, monitor } = start()
  for (let minute = 0; minute < 10; minute++) {
    await time.pass(61_000)
    monitor.releaseIfIdle()
    monitor.recordUse()
  }
  t.same(events, ['active'])
})

t.test('a client becomes idle about a minute after its last lease, and then has no timer', async (t) => {
  const { time, events, client } = start()
  client.hasLease = true
  await time.pass(300_000)
  client.hasLease = false
  await time.pass(61_000)
  t.same(events, ['active'])
  await time.pass(7000)
  t.same(events, ['active', 'inactive', 'release', 'disconnect'])
  t.equal(time.pendingTimers, 0)
})

t.test('a closed client becomes inactive once, and has no timer', async (t) => {
  const { time, events, monitor } = start()
  monitor.close()
  monitor.recordUse()
  monitor.close()
  t.same(events, ['active', 'inactive'])
  t.equal(time.pendingTimers, 0)
})
