// `holdfast can-stop`: reports in its exit code whether a member can be stopped without losing quorum, and can wait
// until it can. Rolling restarts call it before each node.
import { setTimeout as sleep } from 'node:timers/promises'
import { Option } from 'commander'
import type { Command } from 'commander'
import { isCount, descriptionOf, isHoldfastError, isString, shapeOf } from '../../client/internal.ts'
import type { Checked } from '../../client/internal.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure, failureOf } from '../common/failures.ts'
import { durationOrForever, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { checkOneCluster, compareEndpoints } from '../common/nodes.ts'
import type { NodeStatus } from '../output/node-status.ts'
import { printable } from '../output/table.ts'

const pollMs = 250

const isSafeStop = shapeOf({ member: isString, voters: isCount, remaining: isCount })
type SafeStop = Checked<typeof isSafeStop>

interface CanStopFlags extends ConnectionFlags {
  /** In milliseconds. */
  readonly wait: number
}

export function addCanStop(program: Command): void {
  const command = withExamples(
    program.command('can-stop'),
    'holdfast can-stop n2',
    'holdfast can-stop n2 --wait 5m && systemctl restart holdfast',
  )
    .summary('check that a node can be stopped without losing quorum')
    .description(
      'Exit with 0 if a quorum of the other voters is ready and connected to one another. The check reserves nothing, so stop one node at a time, and check again before the next.',
    )
    .argument('<id>', 'member ID')
    .addOption(
      new Option('--wait <duration>', 'how long to wait until the node can be stopped, or "forever"')
        .default(0, '0s')
        .argParser(durationOrForever),
    )
  withCluster(command, async (cluster, id: string, flags: CanStopFlags) => {
    const { output } = cluster
    const onWait = ({ message }: Failure): void => output.remark(`waiting: ${message}`)
    const result = await waitUntilStoppable(cluster, id, { waitMs: flags.wait, onWait })
    const { remaining, voters } = result
    output.result(result, () => [`${printable(id)} can be stopped: ${remaining} of ${voters} voters remain available`])
  })
}

export async function waitUntilStoppable(
  cluster: Cluster,
  id: string,
  { waitMs, onWait }: { readonly waitMs: number; readonly onWait?: (obstacle: Failure) => void },
): Promise<SafeStop> {
  const until = performance.now() + waitMs
  let result = await check(cluster, id)
  if (result instanceof Failure && waitMs > 0) onWait?.(result)
  while (result instanceof Failure && performance.now() < until) {
    await sleep(pollMs)
    result = await check(cluster, id)
  }
  if (result instanceof Failure) throw result
  return result
}

/** Returns a `Failure` if waiting may help, and throws one otherwise. */
async function check(cluster: Cluster, id: string): Promise<SafeStop | Failure> {
  const nodes = await compareEndpoints(cluster)
  checkOneCluster(nodes)
  const result = await askCluster(cluster, id)
  return result instanceof Failure ? result : checkCertificates(result, nodes)
}

/**
 * A node cannot know whether its clients trust its certificate, so a voter also counts as unavailable if this command
 * fails to set up TLS with it. If that applies to the member itself, its restart takes nothing from clients.
 */
function checkCertificates(result: SafeStop, nodes: readonly NodeStatus[]): SafeStop | Failure {
  const members = nodes.find((node) => node.kind === 'answered')?.view.members ?? []
  const untrusted = nodes.flatMap((node) => {
    if (node.kind === 'answered' || node.why !== 'no TLS link') return []
    const voter = members.find(({ httpUrl, reachable, learner }) => httpUrl === node.url && reachable && !learner)
    return voter === undefined ? [] : [{ id: voter.id, why: `${voter.id} at ${node.url}: ${node.detail}` }]
  })
  if (untrusted.some(({ id }) => id === result.member)) return result
  const remaining = result.remaining - untrusted.length
  if (untrusted.length === 0 || 2 * remaining > result.voters) return { ...result, remaining }
  const reasons = untrusted.map(({ why }) => why).join('; ')
  return unsafe(`without ${result.member}, clients could not connect to a quorum of the voters: ${reasons}`)
}

async function askCluster(cluster: Cluster, id: string): Promise<SafeStop | Failure> {
  try {
    return await cluster.get(`/v1/cluster/members/${encodeURIComponent(id)}/can-stop`, {
      check: isSafeStop,
      otherwise: 'refused',
    })
  } catch (error) {
    if (isHoldfastError(error) && error.code === 'majority_at_risk') return unsafe(descriptionOf(error), error)
    if (isHoldfastError(error) && error.code === 'not_found')
      throw new Failure('refused', printable(descriptionOf(error)), { cause: error })
    const failure = failureOf(error)
    if (failure.ending === 'unreachable') return failure
    throw failure
  }
}

function unsafe(why: string, cause?: unknown): Failure {
  return new Failure('refused', `${printable(why)}. Keep the node running, and see \`holdfast status\``, { cause })
}
