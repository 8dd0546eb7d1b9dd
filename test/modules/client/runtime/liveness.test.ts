import t from 'tap'
import { monitorLiveness } from '../../../../src/client/runtime/liveness.ts'

t.test('a helper that has fallen silent is reported, but one that is still starting gets more time', async (t) => {
  const silent: string[] = []
  const keepAlive = setInterval(() => {}, 1000)
  t.teardown(() => clearInterval(keepAlive))
  const helper = { replacements: 0, ping: () => {} }
  const starting = monitorLiveness({ ...helper, progress: () => 0, onSilent: () => silent.push('starting') })
  const silentMs = await new Promise((onSilent, fail) => {
    let pings = 0
    const ping = () => ++pings > 20 && fail(new Error('the silent helper is still being pinged'))
    monitorLiveness({ ...helper, ping, progress: () => 1, onSilent })
  })
  starting.cancel()
  t.same({ silentMs, silent }, { silentMs: 5000, silent: [] })
})
