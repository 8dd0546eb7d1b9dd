// Runs the client behind an adapter through every cell of the recipes that it has, against a real node.
import type { Test } from 'tap'
import { join } from 'node:path'
import { holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { rows as matrix } from '../recipe-matrix/matrix.ts'
import type { Event, Fate } from '../recipe-matrix/matrix.ts'
import { startAdapter } from './adapter-process.ts'
import type { Adapter } from './adapter-process.ts'
import { Cell } from './cell.ts'
import type { Row, Testbed } from './cell.ts'
import { closingCells } from './closing-cells.ts'
import { events, needsOwnClient } from './events.ts'
import { faults } from './faults.ts'
import type { Fault } from './faults.ts'
import { Link } from './link.ts'
import { partitionCells } from './partition-cells.ts'
import { hasFeature, recipes, workerRecipes } from './protocol.ts'
import type { Feature, Hello, Recipe } from './protocol.ts'
import { readingCells } from './reading-cells.ts'
import { revisionCells } from './revision-cells.ts'
import { scheduleCells } from './schedule-cells.ts'
import { appliesInSession, sessionCells } from './session-cells.ts'

/** Cells mostly wait for leases. The limit keeps a client that starts a thread per instance from starving itself. */
const concurrency = 24

const workerCells = { schedule: scheduleCells, partitions: partitionCells }

type LockRow = Row & { readonly recipe: Recipe }
const rows: readonly LockRow[] = [
  ...recipes.map((recipe) => ({ recipe, mode: 'exclusive' as const })),
  { recipe: 'withLock', mode: 'shared' },
  { recipe: 'withLock', mode: 'permits', limit: 2 },
]

/** In the matrix, `once` shares the row of `withLock`. */
function fateOf({ recipe }: LockRow, event: string): Fate {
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
  const { headers } = await call(`${node.url}/v1/locks/cells%2Fany`, {
    method: 'GET',
    headers: { authorization: `Bearer ${allowed}` },
  })
  return {
    url: node.url,
    cluster: String(headers['holdfast-cluster']),
    directory: cluster.directory,
    keys: { allowed, denied },
  }
}

/** A cell before it runs. */
export interface Plan extends Fault {
  readonly event: string
  readonly title: string
  readonly row: Row
  readonly sharesClient: boolean
}

export function plansFor(adapter: Hello): Plan[] {
  const ofWorkers = workerRecipes
    .filter((recipe) => hasFeature(adapter, recipe))
    .flatMap((recipe) =>
      Object.entries<Fault>(workerCells[recipe]).map(([name, fault]): Plan => {
        const event = `${recipe}: ${name}`
        return { ...fault, row: { recipe, mode: 'exclusive' }, event, title: event, sharesClient: false }
      }),
    )
  const ofLocks = lockPlansFor(adapter)
  const ofSessions = hasFeature(adapter, 'sessions') ? sessionPlans(ofLocks) : []
  const optional = plansOf({ ...readingCells, ...revisionCells })
  const ofFeatures = optional.filter(({ needs = [] }) => needs.every((need) => hasFeature(adapter, need)))
  return [...ofLocks, ...ofWorkers, ...ofSessions, ...ofFeatures]
}

function plansOf(cells: Readonly<Record<string, Fault>>): Plan[] {
  const row = { recipe: 'withLock', mode: 'exclusive' } as const
  return Object.entries(cells).map(([event, fault]) => ({ ...fault, row, event, title: event, sharesClient: false }))
}

/** A lock in a session has the duties of any lock, and further ones. Each cell has a session of its own. */
function sessionPlans(ofLocks: readonly Plan[]): Plan[] {
  const inherited = ofLocks.filter(({ row, event }) => appliesInSession(row.recipe, event))
  return [...inherited, ...plansOf(sessionCells)].map((plan) => ({
    ...plan,
    row: { ...plan.row, session: plan.title },
    event: `session: ${plan.event}`,
    title: `session: ${plan.title}`,
  }))
}

function lockPlansFor(adapter: Hello): Plan[] {
  const supported = rows.filter(({ recipe }) => adapter.recipes.includes(recipe))
  const plan = (row: Row, event: string) => ({ row, event, title: `${row.recipe} (${row.mode}): ${event}` })
  return supported.flatMap((row) => [
    ...Object.entries<Fault>({ ...faults, ...closingCells })
      .filter(([, fault]) => row.mode === 'exclusive' && (fault.recipes?.includes(row.recipe) ?? row === supported[0]))
      .map(([event, fault]) => ({ ...fault, ...plan(row, event), sharesClient: false })),
    ...Object.entries(events).map(([event, play]) => ({
      ...plan(row, event),
      sharesClient: !needsOwnClient.test(event),
      needs: [
        ...(row.mode === 'exclusive' ? [] : ['modes' as const]),
        ...(event.startsWith('closed') ? ['close' as const] : []),
      ],
      play: (cell: Cell) => play(cell).then(() => cell.assertFate(fateOf(row, event))),
    })),
  ])
}

interface Subject {
  /** Keeps the locks of several adapters apart. */
  readonly name: string
  readonly command: readonly string[]
  /** Chooses the cells to run. The default is all. */
  readonly select?: (plans: readonly Plan[]) => Plan[]
  /** The features that the adapter is known to lack. Their cells are listed in comments, because a skip fails in CI. */
  readonly lacks?: readonly Feature[]
}

interface Runner {
  readonly adapter: Adapter
  /** Resolves with the reason why the cell failed, or with null. */
  readonly run: (plan: Plan) => Promise<string | null>
}

export async function startRunner(t: Test, testbed: Testbed, { name, command }: Subject): Promise<Runner> {
  const shared = { adapter: await startAdapter(t, command), link: await Link.open(t, testbed) }
  const run: Runner['run'] = async ({ title, row, sharesClient, isolated, needs, play }) => {
    const own: Adapter[] = []
    const startOwn = async (): Promise<Adapter> => {
      const started = await startAdapter(t, command)
      own.push(started)
      return started
    }
    const adapter = isolated ? await startOwn() : shared.adapter
    const links: [Link, ...Link[]] = [sharesClient ? shared.link : await Link.open(t, testbed)]
    if (needs?.includes('endpoints') === true) links.push(await Link.open(t, testbed))
    for (const { gateway } of links) gateway.members = links.map(({ url }) => url)
    const cell = new Cell({ testbed, row, adapter, links, lock: `cells/${name}/${title}` })
    const failure = await play(cell, startOwn).then(() => null, String)
    for (const each of own) each.signal('SIGKILL')
    return failure === null ? null : [failure, ...own.map((each) => each.log())].join('\n')
  }
  return { adapter: shared.adapter, run }
}

/** Makes one assertion for each cell, and returns what the adapter supports. */
export async function runMatrix(t: Test, testbed: Testbed, subject: Subject): Promise<Hello> {
  const { adapter, run } = await startRunner(t, testbed, subject)
  const plans = plansFor(adapter)
  const pending = subject.select?.(plans) ?? plans
  t.ok(pending.length > 0, `the adapter has at least one of the recipes ${recipes.join(', ')}`)
  for (const recipe of [...recipes, ...workerRecipes, 'sessions', 'sequence', 'inspect'])
    if (![...adapter.recipes, ...(adapter.features ?? [])].includes(recipe))
      t.comment(`no cell tests ${recipe}, because the adapter lacks it`)
  const work = async (): Promise<void> => {
    for (let plan = pending.shift(); plan !== undefined; plan = pending.shift()) {
      const { title, needs } = plan
      const missing = needs?.find((feature) => !hasFeature(adapter, feature))
      if (missing !== undefined) {
        const skip = `the adapter lacks the feature ${missing}`
        if (subject.lacks?.includes(missing) === true) t.comment(`${title}: left out, because ${skip}`)
        else t.pass(title, { skip })
        continue
      }
      const failure = await run(plan)
      // The title has the reason too, because summaries show only titles.
      t.equal(failure, null, failure === null ? title : `${title}: ${failure.replaceAll(/\s+/g, ' ').slice(0, 300)}`)
    }
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  if (!t.passing()) t.comment(adapter.log())
  return adapter
}
