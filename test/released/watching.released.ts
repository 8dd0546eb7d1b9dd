// Watching across releases: the nodes of the first have no events, and its clients know of none.
import t from 'tap'
import { LockClient } from '../../src/client/index.ts'
import { holdfast, start } from '../cli/command-line.ts'
import { present, released } from './builds.ts'
import { MixedCluster } from './mixed-cluster.ts'

t.test(`leaders and holders are followed at nodes of ${released.name}`, async (t) => {
  const { endpoints } = await MixedCluster.start(t, released)
  const here = { HOLDFAST_ENDPOINTS: endpoints.join() }
  await using client = new LockClient({ endpoints, owner: 'me' })
  const watchers = ['watch', 'elect'].map((command) => start(t, [command, 'boss', '--every', '100ms'], here))
  const leaders = client.observe('boss')
  t.equal((await leaders.next()).value, null)
  for (const watcher of watchers) await watcher.says(/free|no leader/)

  const election = client.elect('boss', { value: 'here' })
  const { token } = await election.elected()
  t.same((await leaders.next()).value, { token, owner: 'me', value: 'here' })
  for (const watcher of watchers) await watcher.says(`me  token ${token}  here`)
  await t.rejects(election.proclaim('there'), { code: 'not_found' })
  t.match(await holdfast(t, ['watch', '--prefix', 'b'], here), { err: /send no events/ })

  await election.resign()
  for (const watcher of watchers) {
    await watcher.says(/here\n.*(free|no leader)/)
    watcher.signal('SIGINT')
    t.match(await watcher.ended, { code: 130, err: /^$/ })
  }
})

t.test(`a client of ${released.name} reads what a leader has proclaimed`, async (t) => {
  const { endpoints } = await MixedCluster.start(t, present)
  const old: { LockClient: typeof LockClient } = await import(released.client)
  await using leader = new LockClient({ endpoints })
  await using reader = new old.LockClient({ endpoints })
  await leader.lead('boss', async ({ lock }) => {
    await lock.proclaim({ value: 'there' })
    t.match(await reader.leader('boss'), { value: 'there' })
  })
})
