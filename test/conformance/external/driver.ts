// Runs the client behind an adapter through every cell of the recipes that it has, against a real node.
import type { Test } from 'tap'
import { join } from 'node:path'
import { holdfast } from '../../cli/command-line.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { startLossyProxy } from '../../support/proxies/lossy-proxy.ts'
import { rows as matrix } from '../matrix.ts'
import type { Event, Fate } from '../matrix.ts'
import { startAdapter } from './adapter-process.ts'
import { Cell } from './cell.ts'
import type { Row, Testbed } from './cell.ts'
import { events, needsOwnClient } from './events.ts'
import { recipes } from './protocol.ts'

/** Cells mostly wait for leases. The limit keeps a client that starts a thread per instance from starving itself. */
const concurrency = 12

const rows: readonly Row[] = [
  ...recipes.map((recipe) => ({ recipe, mode: 'exclusive' as const })),
  { recipe: 'withLock', mode: 'shared' },
  { recipe: 'withLock', mode: 'permits', limit: 2 },
]

/** In the matrix, `once` shares the row of `withLock`. */
function fateOf({ recipe }: Row, event: string): Fate {
  return event === 'closed while waiting'
    ? 'never granted'
    : matrix[recipe === 'once' ? 'withLock' : recipe][event as Event].lock
}

export async function startTestbed(t: Test): Promise<Testbed> {
  const cluster = await ProcessCluster.prepare(t, 1)
  const file = join(cluster.directory, 'access.json')
  const addKey = async (...args: string[]): Promise<string> =>
    (await holdfast(t, ['key', 'add', ...args], { HOLDFAST_ACCESS_FILE: file })).out.trim()
  const allowed = await addKey('allowed', '--hold', 'cells/', '--operate', 'cells/')
  const denied = await addKey('denied', '--hold', 'other/')
  const node = cluster.node('n1')
  node.start({ 'access-file': file })
  await node.ready()
  return { url: node.url, keys: { allowed, denied } }
}

/**
 * Makes one assertion for each cell, and returns the adapter's recipes. `name` keeps the locks of several adapters
 * apart.
 */
export async function runMatrix(
  t: Test,
  testbed: Testbed,
  { name, command }: { readonly name: string; readonly command: readonly string[] },
): Promise<readonly string[]> {
  const adapter = await startAdapter(t, command)
  const supported = rows.filter(({ recipe }) => adapter.recipes.includes(recipe))
  t.ok(supported.length > 0, `the adapter has at least one of the recipes ${recipes.join(', ')}`)
  const startProxy = () => startLossyProxy(t, Number(new URL(testbed.url).port))
  const sharedProxy = await startProxy()
  const pending = supported.flatMap((row) => Object.entries(events).map(([event, play]) => ({ row, event, play })))
  const work = async (): Promise<void> => {
    for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
      const { row, event, play } = next
      const title = `${row.recipe} (${row.mode}): ${event}`
      const proxy = needsOwnClient.test(event) ? await startProxy() : sharedProxy
      const cell = new Cell({ testbed, row, proxy, lock: `cells/${name}/${title}`, channel: adapter.channel(title) })
      const failure = await play(cell)
        .then(() => cell.assertFate(fateOf(row, event)))
        .then(() => null, String)
      t.equal(failure, null, title)
    }
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  if (!t.passing()) t.comment(adapter.log())
  return adapter.recipes
}
