// Checks that the cluster recovers after the last fault: every member serves requests, locks acquired before the first
// fault are still held, no exited client still holds or awaits a lock, and all members have the same state.
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import type { HttpResponse } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import type { Testbed } from './fault.ts'
import type { Timeline } from './timeline.ts'

/** Locks that are acquired before the first fault and held until the last one is over. */
const lastingLocks = Array.from({ length: 8 }, (_, number) => `lasting-${number}`)

export interface LongLivedLocks {
  readonly session: string
  readonly tokens: ReadonlyMap<string, number>
}

export async function acquireLongLived([first]: readonly ClusterNode[]): Promise<LongLivedLocks> {
  const url = first?.url ?? ''
  const opening = { requestId: 'the-lasting-session', ttlMs: 86_400_000 }
  const opened = await retryUntilOk('a session is opened', () => call(`${url}/v1/sessions`, { body: opening }))
  const session = String(opened.body['session'])
  const tokens = new Map<string, number>()
  for (const lock of lastingLocks) {
    const body = { session, requestId: lock }
    const granted = await retryUntilOk(`${lock} is granted`, () => call(lockUrl(url, lock, 'acquire'), { body }))
    tokens.set(lock, tokenIn(granted))
  }
  return { session, tokens }
}

/** Runs the recovery checks. Rejects on a liveness failure, and records safety violations in the timeline. */
export async function checkRecovery(
  {
    members,
    network: { nodes },
    clientProcesses,
  }: Pick<Testbed, 'members'> & {
    readonly network: Pick<Testbed['network'], 'nodes'>
    readonly clientProcesses: Pick<Testbed['clientProcesses'], 'finish'>
  },
  { timeline, lasting }: { readonly timeline: Timeline; readonly lasting: LongLivedLocks },
): Promise<void> {
  await Promise.all(nodes.map((node) => node.ready()))
  await everyMemberServes(nodes)
  let haveEnded = false
  void clientProcesses.finish().then(() => (haveEnded = true))
  await until('all clients release their locks and exit', async () => haveEnded)
  for (const lost of await lostOf(lasting, nodes)) timeline.breach(lost)
  await nothingIsLeft(nodes, lasting)
  await allAreEqual(nodes)
  await Promise.all(members.map((member) => member.stop()))
}

/** Acquires and releases a lock through every member. */
async function everyMemberServes(nodes: readonly ClusterNode[]): Promise<void> {
  for (const { id, url } of nodes) {
    const lock = `served by ${id}`
    const granted = await retryUntilOk(`${id} grants a lock`, () => call(lockUrl(url, lock, 'acquire'), { body: {} }))
    const body = { token: tokenIn(granted) }
    await retryUntilOk(`${id} releases it`, () => call(lockUrl(url, lock, 'release'), { body }))
  }
}

/** S3: describes each long-lived lock that a member no longer shows as held. */
async function lostOf({ tokens }: LongLivedLocks, nodes: readonly ClusterNode[]): Promise<readonly string[]> {
  const lost: string[] = []
  for (const { id, url } of nodes) {
    for (const [lock, token] of tokens) {
      const shown = await retryUntilOk(`${id} shows ${lock}`, () => call(`${url}/v1/locks/${lock}`, { method: 'GET' }))
      const [holder] = shown.body['holders'] as readonly { readonly token: number }[]
      if (holder?.token !== token) lost.push(`S3: ${id} shows ${holder?.token} as holder of ${lock}, which is ${token}`)
    }
  }
  return lost
}

/** L1: after all clients have exited, no holders, waiters or sessions remain. */
async function nothingIsLeft(nodes: readonly ClusterNode[], { session }: LongLivedLocks): Promise<void> {
  const lastSession = `${nodes[0]?.url}/v1/sessions/${session}`
  await retryUntilOk('the last session is closed', () => call(lastSession, { method: 'DELETE' }))
  for (const { id, url } of nodes) {
    for (const what of ['locks', 'sessions']) {
      await until(`${id} has no ${what} left`, async () => {
        const { status, body } = await call(`${url}/v1/${what}`, { method: 'GET' })
        const left = body[what]
        return status === 200 && Array.isArray(left) && left.length === 0
      })
    }
  }
}

/** S7: all members agree on the state digest at a log index after all earlier activity. */
async function allAreEqual(nodes: readonly ClusterNode[]): Promise<void> {
  const [first] = nodes
  if (first === undefined) return
  const { appliedIndex } = await until('the first member reports its applied index', () => first.view())
  for (const { id, url } of nodes) {
    await until(`${id} agrees with all others on its state`, async () => {
      // Checkpoints are only made when entries are written.
      const response = await call(lockUrl(url, 'last', 'acquire'), { body: {} })
      if (response.status === 200) await call(lockUrl(url, 'last', 'release'), { body: { token: tokenIn(response) } })
      const { body } = await call(`${url}/v1/cluster`, { method: 'GET' })
      const digest = body['digest'] as { readonly index: number; readonly agreeing: readonly string[] } | null
      return digest !== null && digest.index > appliedIndex && digest.agreeing.length === nodes.length
    })
  }
}

/** Retries a call until it succeeds. */
function retryUntilOk(what: string, attempt: () => Promise<HttpResponse>): Promise<HttpResponse> {
  return until(what, async () => {
    const response = await attempt()
    return response.status < 300 ? response : null
  })
}
