// The commands of `cluster.sh`, which usage.txt describes. Those that call the cluster are loaded on demand, because
// they need the client.
import { Failure } from '../../cli/common/failures.ts'
import type { Access } from '../cluster/directory-lock.ts'
import { parseMember, parseNode } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { describeSplit, heal, split } from '../cluster/split.ts'
import { showAllLogs, showLog } from './logs.ts'
import { reportFailure, say } from './messages.ts'
import { down, start, stop, wipe } from './nodes.ts'
import { exclusively, noClusterText, requireCluster, requireConnected, requireRunning } from './preconditions.ts'
import { up } from './up.ts'
import type { UpOptions } from './up.ts'

/** Resolves to an exit code, or to nothing for 0. */
type Command = (layout: Layout, words: readonly string[], flags: UpOptions) => Promise<number | void>

export const commands: Readonly<Record<string, Command>> = {
  up: async (layout, [size], flags) => void (await up(layout, { size, ...flags })),
  down,
  wipe,
  status,
  async restart(layout) {
    requireCluster(layout)
    return exclusively(layout, (await import('./restart.ts')).restart)
  },
  logs: async (layout, [word]) => (word ? showLog(layout, memberIn(layout, word)) : showAllLogs(layout)),

  start: (layout, [word]) => start(layout, memberIn(layout, word)),
  stop: (layout, [word]) => stop(layout, memberIn(layout, word)),
  kill: (layout, [word]) => stop(layout, memberIn(layout, word), 'SIGKILL'),

  async split(layout, words) {
    requireCluster(layout)
    await requireRunning(layout)
    const side = words.map((word) => parseMember(layout, word))
    split(layout, side)
    say(`${describeSplit(layout)}`)
  },
  async heal(layout) {
    requireCluster(layout)
    heal(layout)
    say('All nodes are connected.')
  },

  add: (layout, [word]) => changeMembers(layout, 'add', word),
  remove: (layout, [word]) => changeMembers(layout, 'remove', word),
  async replace(layout, [word]) {
    const node = memberIn(layout, word)
    requireConnected(layout)
    return (await import('./membership.ts')).replace(layout, node)
  },

  backup: async (layout, [file]) => (await import('./backups.ts')).backup(layout, file),
  restore: async (layout, [file, size], flags) =>
    (await import('./backups.ts')).restore(layout, file, { size, ...flags }),
}

/** The commands that need the lock of the cluster's directory. */
export const accessOf: Readonly<Partial<Record<string, Access>>> = {
  up: 'configure',
  restore: 'configure',
  start: 'start',
  restart: 'start',
  add: 'start',
  replace: 'start',
  wipe: 'delete',
}

/** Succeeds even if the cluster has no quorum. */
async function status(layout: Layout): Promise<void> {
  if (layout.nodes.length === 0) return say(noClusterText(layout))
  const { printStatus } = await import('../cluster/admin.ts')
  try {
    await printStatus(layout)
  } catch (error) {
    // If all nodes are down, the CLI's advice to check the endpoints does not apply.
    await requireRunning(layout).then(() => reportFailure(error), reportFailure)
  }
}

async function changeMembers(layout: Layout, change: 'add' | 'remove', word?: string): Promise<number | void> {
  requireCluster(layout)
  const node = parseNode(word)
  if (node === null) throw new Failure('usage', 'specify a node number from 1 to 9')
  const membership = await import('./membership.ts')
  return exclusively(layout, (current) => membership[change](current, node))
}

function memberIn(layout: Layout, word: string | undefined): number {
  requireCluster(layout)
  return parseMember(layout, word)
}
