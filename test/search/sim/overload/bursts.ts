// Draws and sends bursts of calls. The operations come from the table of routes, so a new one takes part at once, with
// its example from the OpenAPI document.
import { createInterface } from 'node:readline'
import { limits } from '../../../../src/api/limits.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { findRoute } from '../../../../src/http/mux/router.ts'
import { bodyExamples, parameterExamples } from '../../../../src/http/openapi/examples.ts'
import { muxPath, muxProtocol, routes } from '../../../../src/http/routes.ts'
import type { Route } from '../../../../src/http/routes.ts'
import { callsOpenMax } from '../../../../src/node/calls/calls.ts'
import type { Random } from '../../../support/random.ts'
import type { SlowCluster } from '../liveness/cluster.ts'
import { HarnessError } from '../../../support/harness-error.ts'

export interface Burst {
  readonly operation: string
  /** For each node. */
  readonly calls: number
  readonly nodes: readonly NodeId[]
  readonly afterMs: number
  /** How many different locks or multi-locks the calls name. */
  readonly locks: number
  /** A short one makes the grants of the burst expire together. */
  readonly ttlMs: number
}

export interface Sender {
  readonly cluster: SlowCluster
  readonly accessKey: string | undefined
}

const callsPerConnection = 250
/** Each simulated HTTP request takes as much real time as dozens of multiplexed calls. */
const httpCallsMax = 200
/** Their first heartbeats request more partitions than a node accepts calls. */
const groupsMax = 100

/** Changes to the cluster and its identities are not load, a backup is not JSON, and a notice stream never ends. */
export const loadRoutes = routes.filter(
  ({ method, path, tag }) =>
    !(method !== 'GET' && (tag === 'cluster' || tag === 'identities')) &&
    ![muxPath, '/metrics', '/v1/backup', '/v1/notices'].includes(path),
)

const partsOf = (lock: string): string[] => Array.from({ length: limits.locksPerRequestMax }, (_, n) => `${lock}.${n}`)

/** The bodies that cause much more work than the examples. */
const heavyBodies: Readonly<Record<string, (lock: string, ttlMs: number) => object>> = {
  acquireLock: (_, ttlMs) => ({ ttlMs, waitMs: 2000 }),
  acquireLocks: (lock, ttlMs) => ({ locks: partsOf(lock), ttlMs }),
  releaseLocks: (lock) => ({ locks: partsOf(lock).map((part) => ({ lock: part, token: 1 })) }),
  openSession: (_, ttlMs) => ({ ttlMs }),
  revokeLock: () => ({}),
  breakLock: () => ({}),
}
const queries: Readonly<Record<string, string>> = { resume: '?scope=deploy/', listen: '?lock=0' }

export function drawBurst(random: Random, ids: readonly NodeId[]): Burst {
  const names = random.chance(0.5) ? Object.keys(heavyBodies) : loadRoutes.map(({ operation }) => operation.name)
  const nodes = random.chance(0.3) ? ids : [random.pick(ids)]
  const operation = random.pick(names)
  return {
    operation,
    calls: Math.floor(random.pick([0.1, 0.5, 1]) * (callsOpenMax / nodes.length)),
    nodes,
    afterMs: random.whole(1, 2000),
    // A rejected multi-lock takes as much virtual time as a granted one, and far less real time.
    locks: random.pick([1, 100, operation === 'acquireLocks' ? 300 : callsOpenMax]),
    ttlMs: random.pick([1000, 60_000]),
  }
}

/** Reports the error code of each response, or `ok`. Resolves when every call has one. */
export async function sendBurst(sender: Sender, burst: Burst, report: (code: string) => void): Promise<void> {
  const { cluster, accessKey } = sender
  const route = loadRoutes.find(({ operation }) => operation.name === burst.operation)
  if (route === undefined) throw new HarnessError(`no route has the operation ${burst.operation}`)
  const sessions = burst.operation === 'heartbeat' ? await joinGroups(sender, burst) : []
  await cluster.sleep(burst.afterMs)
  const sent = burst.nodes.flatMap((id, at) => {
    const calls = Array.from({ length: burst.calls }, (_, n) =>
      callOf(route, { ...burst, sessions }, at * burst.calls + n),
    )
    if (findRoute(route.method, calls[0]?.path ?? '') === null)
      return calls
        .slice(0, httpCallsMax)
        .map(async ({ path }) => report(codeOf(await cluster.httpWithKey(accessKey, id, path))))
    return Array.from({ length: Math.ceil(calls.length / callsPerConnection) }, () =>
      multiplex(sender, id, calls.splice(0, callsPerConnection), report),
    )
  })
  await Promise.all(sent)
}

/** Makes each session the only member of a group, so that its next heartbeat requests as many partitions as it may. */
function joinGroups({ cluster, accessKey }: Sender, { nodes, calls, locks }: Burst): Promise<readonly string[]> {
  const join = async (id: NodeId, group: number): Promise<string> => {
    const { session } = Object((await cluster.httpWithKey(accessKey, id, '/v1/sessions', { ttlMs: 60_000 })).body)
    for (let beat = 0; beat < 2; beat++)
      await cluster.httpWithKey(accessKey, id, `/v1/partitions/${group}/heartbeat`, heartbeatOf(session))
    return session
  }
  const groups = [...Array(Math.min(calls, locks, groupsMax)).keys()]
  return Promise.all(nodes.slice(0, 1).flatMap((id) => groups.map((group) => join(id, group))))
}

const heartbeatOf = (session: string): object => ({ session, count: limits.heartbeatPartitionsMax })

interface Call {
  readonly method: string
  readonly path: string
  readonly body: object | undefined
}

function callOf(
  { method, path, operation: { name } }: Route,
  { locks, ttlMs, sessions }: Burst & { readonly sessions: readonly string[] },
  n: number,
): Call {
  const lock = String(n % (sessions.length || locks))
  const session = sessions[Number(lock)]
  // The session of the example may be the bystander's.
  const parameters: Readonly<Record<string, string>> = { ...parameterExamples, lock, group: lock, session: 's-999999' }
  const [example] = Object.values(bodyExamples[name] ?? {})
  return {
    method,
    path: path.replaceAll(/:(\w+)/g, (_, parameter: string) => parameters[parameter] ?? '') + (queries[name] ?? ''),
    body: session === undefined ? (heavyBodies[name]?.(lock, ttlMs) ?? example) : heartbeatOf(session),
  }
}

async function multiplex(
  { cluster, accessKey }: Sender,
  id: NodeId,
  calls: readonly Call[],
  report: (code: string) => void,
): Promise<void> {
  const socket = cluster.connect(id)
  const { process } = cluster.processorOf(id)
  const unanswered = new Set(calls.keys())
  const text = calls.map((call, n) => `${JSON.stringify({ id: n, ...call })}\n`).join('')
  const authorization = accessKey === undefined ? '' : `Authorization: Bearer ${accessKey}\r\n`
  socket.write(
    `GET ${muxPath} HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: ${muxProtocol}\r\n${authorization}\r\n`,
  )
  await new Promise<void>((resolve) => {
    const lines = createInterface({ input: socket }).on('error', () => {})
    lines.once('line', () => process.soon(() => socket.write(text)))
    lines.on('line', (line) => {
      // Parsing the responses of a multi-lock would dominate the cost of a run.
      if (!unanswered.delete(Number(/^\{"id":(\d+)/.exec(line)?.[1]))) return
      report(/"code":"(\w+)"/.exec(line)?.[1] ?? 'ok')
      if (unanswered.size === 0) resolve()
    })
  })
}

function codeOf({ body }: { readonly body: unknown }): string {
  return Object(body).code ?? 'ok'
}
