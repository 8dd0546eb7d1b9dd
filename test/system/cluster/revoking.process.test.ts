// Revoked and broken locks with real processes: the renewal thread, hints, and the command line.
import { once } from 'node:events'
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { environmentFor, holdfast, isAlive, RunningProcess, start } from '../../support/processes/command-line.ts'
import { fromRoot } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { callCluster } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const here = environmentFor(url)
/** The TTL is so long that no renewal happens during a test, so only a renewal hint can notify a holder. */
const client = new LockClient({ endpoints: [url], ttlMs: 3_600_000 })
t.teardown(() => client.close())

t.test('a holder with a blocked event loop learns of a revocation or a break, and onLost ends it', async (t) => {
  const check = async (how: string, onLost: string, verb: 'revoke' | 'break'): Promise<void> => {
    const name = `${how} ${onLost} ${verb}`
    const parts = [fromRoot('test/support/processes/busy-holder.ts'), url, name, how, onLost]
    const holder = new RunningProcess(spawnForTest(process.execPath, parts, { stdio: ['ignore', 'pipe', 'pipe'] }))
    t.teardown(() => holder.signal('SIGKILL'))
    await holder.waitForOutput('working')
    await client[verb](name)
    if (verb === 'revoke')
      await client.withLock(name, { waitMs: Infinity }, () => t.notOk(isAlive(holder.pid), `${name}: no overlap`))
    const told = { code: 0, out: `told ${verb === 'revoke' ? 'revoked' : 'broken'}` }
    t.match(await holder.ended, onLost === 'abort' ? told : { signal: 'SIGKILL' }, name)
  }
  await Promise.all([
    check('acquire', 'kill', 'revoke'),
    check('once', 'abort', 'break'),
    check('elect', 'kill', 'break'),
    check('session', 'abort', 'revoke'),
    check('session', 'exit', 'revoke'),
  ])
})

t.test(
  'a hint notifies a holder long before its next renewal, and the lock is released when the work returns',
  async (t) => {
    for (const waitMs of [0, Infinity]) {
      const work = client.withLock('hinted', { waitMs }, ({ signal }) =>
        Promise.all([once(signal, 'abort'), client.revoke('hinted')]),
      )
      await t.rejects(work, { code: 'lock_lost', details: { endedBy: 'revoked' } })
      t.same((await client.inspect('hinted')).holders, [])
    }
  },
)

t.test('`holdfast run` gives a revoked command its grace period, and then releases the lock', async (t) => {
  const script = 'trap "sleep 0.2; echo cleaned up; exit 0" TERM; echo started; while :; do sleep 0.1; done'
  const run = start(
    t,
    ['run', 'deploy', '--ttl', '1h', '--grace', '10m', '--owner', 'build-7', '--', 'sh', '-c', script],
    here,
  )
  await run.waitForOutput('started')
  t.match(await holdfast(t, ['revoke', 'deploy', '--reason', 'it hangs'], here), {
    code: 0,
    out: /^revoked deploy from build-7 \(token \d+, .*\nthe lock becomes available when it is released, or in .* at the latest\n$/,
  })
  t.match(await run.ended, { code: 114, out: 'cleaned up', err: 'deploy was lost (it was revoked: "it hangs")' })
  t.match(await holdfast(t, ['revoke', 'deploy'], here), { code: 0, out: 'deploy was not held\n' })
})

t.test('`holdfast elect` kills a revoked command after its grace period, and campaigns again', async (t) => {
  const command = ['sh', '-c', 'trap "" TERM; echo leads; while :; do sleep 0.1; done']
  const elect = start(t, ['elect', 'leader', '--ttl', '1h', '--grace', '200ms', '--', ...command], here)
  await elect.waitForOutput('leads')
  await client.revoke('leader')
  await t.resolves(elect.waitForOutput('leads\nleads'))
})

t.test('the operator is told when a whole session is revoked', async (t) => {
  const { session } = (await callCluster(`${url}/v1/sessions`, { body: { ttlMs: 600_000 } })).body
  for (const lock of ['a', 'b']) await callCluster(`${url}/v1/locks/${lock}/acquire`, { body: { session } })
  t.match((await holdfast(t, ['revoke', 'a'], here)).out, /session s-\d+ .* whole session is revoked \(2 locks\)/)
  t.match((await holdfast(t, ['show', 'b'], here)).out, 'revoked, ends within')
})

t.test('close-sessions stops the holder, and sends a waiting candidate to a new session', async (t) => {
  await using leaving = new LockClient({ endpoints: [url], ttlMs: 3_600_000, owner: 'leaving' })
  const lock = await (await leaving.session()).acquire('drained')
  await using election = leaving.elect('drained')
  const waiter = async () => (await client.inspect('drained')).queue[0]?.session
  const before = await until('it is queued', waiter)
  const [closed] = await Promise.all([
    holdfast(t, ['close-sessions', '--owner', 'leaving', '--reason', 'drain'], here),
    once(lock.signal, 'abort'),
  ])
  t.match(closed, { code: 0, out: 'revoked 2 sessions\n' })
  t.match(lock.signal.reason, { details: { endedBy: 'revoked', reason: 'drain' } })
  await until('it is queued again', async () => ((await waiter()) ?? before) !== before)
  await lock.release()
  t.ok((await election.elected()).token > lock.token)
})
