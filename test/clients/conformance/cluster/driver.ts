// Runs the client behind an adapter through the cluster cells, with a cluster for each route.
import type { Test } from 'tap'
import { startAdapter } from '../adapter-process.ts'
import { clusterFeatures, hasFeature } from '../protocol.ts'
import type { Feature } from '../protocol.ts'
import { acquireCells } from './acquire-cells.ts'
import { Deployment, routes as allRoutes } from './deployment.ts'
import type { Route } from './deployment.ts'
import { listenerCells } from './listener-cells.ts'
import { memberCells } from './member-cells.ts'
import { metadataCells } from './metadata-cells.ts'
import { noticeCells } from './notice-cells.ts'
import { observerCells } from './observer-cells.ts'
import { reopeningCells } from './reopening-cells.ts'
import { Scene } from './scene.ts'
import type { ClusterCell } from './scene.ts'
import { viewCells } from './view-cells.ts'
import { watchCells } from './watch-cells.ts'

const cells = {
  ...noticeCells,
  ...watchCells,
  ...observerCells,
  ...listenerCells,
  ...acquireCells,
  ...reopeningCells,
  ...memberCells,
  ...metadataCells,
  ...viewCells,
}

export interface ClusterSubject {
  readonly command: readonly string[]
  /** Chooses the cells by their titles. The default is all. */
  readonly select?: RegExp
  readonly routes?: readonly Route[]
  /** How many cells run at once on each route. Cells mostly wait, but each starts a process. The default is 3. */
  readonly concurrency?: number
}

/** Makes one assertion for each cell and route, and returns the cluster features that the adapter lacks. */
export async function runClusterCells(t: Test, subject: ClusterSubject): Promise<Feature[]> {
  const { command, select = /./, routes = allRoutes, concurrency = 3 } = subject
  const adapter = await startAdapter(t, command)
  adapter.signal('SIGKILL')
  const supported = Object.entries(cells).filter(([title, { needs }]) => {
    if (!select.test(title)) return false
    const missing = needs.find((feature) => !hasFeature(adapter, feature))
    if (missing !== undefined) t.comment(`${title}: left out, because the adapter lacks the feature ${missing}`)
    return missing === undefined
  })
  t.ok(supported.length > 0, 'at least one cell is selected')
  await Promise.all(routes.map((route) => runRoute(t, { route, command, concurrency, cells: supported })))
  return clusterFeatures.filter((feature) => !hasFeature(adapter, feature))
}

interface RoutePlan {
  readonly route: Route
  readonly command: readonly string[]
  readonly concurrency: number
  readonly cells: readonly (readonly [title: string, cell: ClusterCell])[]
}

async function runRoute(t: Test, { route, command, concurrency, cells: selected }: RoutePlan): Promise<void> {
  const own = selected.filter(([, cell]) => (cell.route ?? route) === route)
  if (own.length === 0) return
  const deployment = await Deployment.start(t, route)
  const variables = route === 'plaintext' ? {} : { HOLDFAST_CA_FILE: deployment.caFile }
  const run = async (title: string, { play }: ClusterCell): Promise<void> => {
    using scene = await Scene.open(deployment, () => startAdapter(t, command, variables))
    const failure = await play(scene).then(
      () => null,
      (error: Error) => `${error.stack}\n${scene.log()}`,
    )
    // The title has the reason too, because summaries show only titles.
    const reason = failure === null ? '' : `: ${failure.replaceAll(/\s+/g, ' ').slice(0, 300)}`
    t.equal(failure, null, `${title} (${route})${reason}`)
  }
  const concurrent = own.filter(([, cell]) => cell.failsNodes !== true).values()
  const work = async (): Promise<void> => {
    for (const [title, cell] of concurrent) await run(title, cell)
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  for (const [title, cell] of own.filter(([, each]) => each.failsNodes === true)) {
    await run(title, cell)
    await deployment.recover()
  }
}
