// `cluster.sh restart`: restarts one node after the other, so that no lock is lost.
import { waitUntilStoppable } from '../../cli/commands/can-stop.ts'
import { Failure, failureOf } from '../../cli/common/failures.ts'
import { surveyNodes } from '../../cli/common/nodes.ts'
import { leaderOf } from '../../cli/output/node-status.ts'
import { connectAsAdmin } from '../cluster/admin.ts'
import type { Layout } from '../cluster/layout.ts'
import { stopNode } from '../cluster/node-process.ts'
import { runningNodes } from '../cluster/ownership.ts'
import { waitUntilReady } from '../cluster/readiness.ts'
import { reportFailure, say } from './messages.ts'
import { ensureStarted } from './nodes.ts'
import { up } from './up.ts'

const quorumWaitMs = 60_000
const responseMaxMs = 2000

export async function restart(layout: Layout): Promise<void> {
  const running = await runningNodes(layout)
  if (running.length === 0) return void (await up(layout, {}))
  const leader = await findLeader(layout)
  for (const node of layout.nodes.filter((member) => !running.includes(member))) {
    say(`n${node} was down; starting it first`)
    await ensureStarted(layout, node).catch((error: unknown) => {
      reportFailure(error)
      say(`n${node} failed to start`)
    })
  }
  // The leader is last, so that the leadership moves only once.
  const order = running.toSorted((a, b) => Number(`n${a}` === leader) - Number(`n${b}` === leader))
  for (const node of order) await restartNode(layout, node)
}

async function findLeader(layout: Layout): Promise<string | null> {
  await using cluster = await connectAsAdmin(layout)
  return leaderOf(await surveyNodes(cluster, responseMaxMs))
}

async function restartNode(layout: Layout, node: number): Promise<void> {
  await requireQuorumWithout(layout, node)
  await stopNode(layout, node)
  await ensureStarted(layout, node).catch((error: unknown) => {
    reportFailure(error)
    throw new Failure('unreachable', `n${node} failed to restart, so no other node was restarted`)
  })
  await waitUntilReady(layout, node)
  say(`n${node} is ready again`)
}

/** Without a quorum, clients could not renew their locks while the node restarts. */
async function requireQuorumWithout(layout: Layout, node: number): Promise<void> {
  const others = (await runningNodes(layout)).filter((other) => other !== node)
  // Waiting helps only if enough nodes are running.
  const waitMs = 2 * others.length > layout.nodes.length ? quorumWaitMs : 0
  await using cluster = await connectAsAdmin(layout)
  await waitUntilStoppable(cluster, `n${node}`, { waitMs }).catch((cause: unknown) => {
    const advice = 'To restart anyway, run ./cluster.sh down, then ./cluster.sh up'
    throw new Failure('refused', `n${node} was not restarted: ${failureOf(cause).message}\n${advice}`, { cause })
  })
}
