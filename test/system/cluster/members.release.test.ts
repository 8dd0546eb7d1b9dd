// Tests the advice that nodes log about `--join` and `--no-bootstrap`. Each test needs a cluster of its own.
import { rmSync } from 'node:fs'
import t from 'tap'
import { holdfast } from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

const addressOf = ({ place }: ClusterNode): string => `127.0.0.1:${place.peerPort}`
const alone = (node: ClusterNode) => ({ members: `${node.id}=${addressOf(node)}` })
const joining = (node: ClusterNode, at: ClusterNode) => ({ ...alone(node), join: addressOf(at) })

t.test('a sole initial member with --no-bootstrap is not warned of a second bootstrap', async (t) => {
  const pair = await ProcessCluster.prepare(t, 2)
  const first = pair.node('n1')
  const second = pair.node('n2')
  first.start(alone(first))
  await first.ready()
  await first.stop()
  first.start({ ...alone(first), 'no-bootstrap': 'true' })
  second.start(joining(second, first))
  await Promise.all([first.ready(), until('n2 runs', () => second.view())])
  t.match(await holdfast(t, ['members', 'add', 'n2', addressOf(second), '--endpoints', first.url]), { code: 0 })
  await first.stop()
  t.notMatch(first.log, /would bootstrap a second cluster/)
})

t.test('a member that lost its disk names a current member when all in its --join are gone', async (t) => {
  const other = await ProcessCluster.prepare(t, 3)
  const first = other.node('n1')
  const added = other.node('n2')
  const gone = other.node('n3')
  const joinThrough = (contact: ClusterNode): void => added.start(joining(added, contact))
  first.start(alone(first))
  joinThrough(first)
  await until('n2 waits', async () => added.log.includes('members add'))
  t.match(await holdfast(t, ['members', 'add', 'n2', addressOf(added)], { HOLDFAST_ENDPOINTS: first.url }), { code: 0 })
  t.notMatch(added.log, 'restart this node with')

  await added.kill()
  rmSync(added.directory, { recursive: true })
  joinThrough(gone)
  await until('n2 names n1', async () => added.log.includes(`restart this node with --join ${addressOf(first)}`))
  await added.kill()
  joinThrough(first)
  await until('n2 logs the command', async () => added.log.includes('holdfast replace-disk n2'))
})
