// The server side of a test cluster: bootstraps the members, finds and replaces the leader, and calls the HTTP API to
// look up or end a lock's grant.
import type { Holder } from './held-leases.ts'
import { Credentials, resolveCredentials } from '../client/settings/credentials.ts'
import { exchangeInProcess } from './in-process-http.ts'
import { asNodeId } from '../base/ids.ts'
import type { NodeId } from '../base/ids.ts'
import type { RaftOptions } from '../raft/options.ts'
import type { RandomSource } from './random.ts'
import { Member } from './member.ts'
import type { MemberDeps } from './member.ts'
import { MemoryNetwork } from './memory-network.ts'
import type { Time } from './time.ts'
import { newestClusterVersion } from '../lockfsm/state/version.ts'
import type { TestCertificate } from './test-identity.ts'
import type { Keyring } from './keyring.ts'

export interface MembersOptions {
  readonly nodes: number
  readonly raft: RaftOptions
  readonly time: Time
  readonly chance: RandomSource
  readonly wallClock: () => number
  readonly keyring?: Keyring | undefined
  readonly tls?: TestCertificate | undefined
  readonly isRealTime?: boolean
  readonly depsOf?: (
    id: NodeId,
  ) => Pick<MemberDeps, 'access' | 'delayWrite' | 'restored' | 'maxVersion' | 'servesRedis'>
  isCut(a: NodeId, b: NodeId): boolean
}

export interface ApiRequest {
  readonly method: 'GET' | 'POST' | 'DELETE'
  readonly url: string
  readonly payload?: object
}

export interface ApiResponse {
  readonly status: number
  readonly body: unknown
}

export class Members {
  readonly network: MemoryNetwork
  readonly all: readonly Member[]
  readonly keyring: Keyring | undefined
  readonly #time: Time

  private constructor(parts: {
    readonly network: MemoryNetwork
    readonly all: readonly Member[]
    readonly time: Time
    readonly keyring: Keyring | undefined
  }) {
    this.network = parts.network
    this.all = parts.all
    this.#time = parts.time
    this.keyring = parts.keyring
  }

  /** Bootstraps a cluster. Resolves when every member is ready. */
  static async bootstrap(options: MembersOptions): Promise<Members> {
    const { nodes, raft, time, chance, wallClock, keyring, tls } = options
    const network = new MemoryNetwork({ isCut: (a, b) => options.isCut(a, b) })
    const ids = Array.from({ length: nodes }, (_, position) => asNodeId(`n${position + 1}`))
    const created = ids.map((id) =>
      Member.create({
        id,
        members: ids,
        keyring,
        tls,
        raft,
        time,
        chance,
        wallClock,
        network,
        ...options.depsOf?.(id),
      }),
    )
    const members = new Members({ network, all: await Promise.all(created), time, keyring })
    for (const member of members.all) member.start()
    // Build the HTTP servers now: that blocks the event loop, and during the first request it would consume the lock's
    // TTL.
    if (options.isRealTime === true) await Promise.all(members.all.map((member) => member.open()))
    await members.ready()
    const version = Math.min(...members.all.map(({ id }) => options.depsOf?.(id).maxVersion ?? newestClusterVersion))
    const isUpgraded = ({ node }: Member): boolean => node?.replica?.table.version === version
    await time.until(() => members.all.every(isUpgraded), 'the cluster has the newest version that all nodes support')
    return members
  }

  /** Resolves when every member is ready. */
  ready(): Promise<void> {
    return this.#time.until(() => this.all.every(({ isReady }) => isReady), 'every node is ready')
  }

  /** The leader with the highest term, or null if no member is a leader. */
  get leader(): Member | null {
    let leader: Member | null = null
    for (const member of this.all) if ((member.leaderTerm ?? -1) > (leader?.leaderTerm ?? -1)) leader = member
    return leader
  }

  at(httpUrl: string): Member | null {
    return this.all.find((member) => member.httpUrl === httpUrl) ?? null
  }

  /** Kills the leader, waits for a new one, and restarts the killed node from its disk. */
  async replaceLeader(): Promise<void> {
    const killed = await this.#awaitLeader()
    await killed.kill()
    const survives = (): boolean => this.leader?.isReady === true
    // A single-node cluster has no other node to take over.
    if (this.all.length > 1) await this.#time.until(survives, 'another node is the leader')
    killed.start()
    await this.#time.until(() => killed.isReady, `${killed.id} has restarted`)
  }

  /** Transfers leadership to another node without stopping the leader. */
  async transferLeadership(): Promise<void> {
    if (this.all.length === 1)
      throw new Error('cannot transfer leadership in a single-node cluster: start it with more nodes')
    const former = await this.#awaitLeader()
    // Retry, because a transfer can fail if the leader is busy or the followers lag.
    while (this.leader === former) {
      const { status, body } = await this.request({ method: 'POST', url: '/v1/cluster/transfer' })
      if (status !== 200 && status !== 503)
        throw new Error(`the leadership transfer failed: ${status} ${JSON.stringify(body)}`)
      const hasLeader = (): boolean => this.leader?.isReady === true
      await this.#time.until(hasLeader, 'a leader is elected')
    }
  }

  /** Sends a request to the leader and retries until a leader responds. Virtual time advances meanwhile. */
  async request({ method, url, payload }: ApiRequest): Promise<ApiResponse> {
    const deps = {
      credentials: new Credentials(resolveCredentials({ endpoints: [], key: this.keyring?.ownKey }, {})),
      memberAt: (endpoint: string) => this.at(endpoint),
      noteActivity: () => this.#time.noteActivity(),
    }
    for (;;) {
      const { httpUrl: endpoint } = await this.#awaitLeader()
      let hasEnded = false
      // The exchange fails only if the leader goes down meanwhile.
      const pending = exchangeInProcess(deps, { endpoint, method, path: url, body: payload })
        .catch(() => null)
        .finally(() => (hasEnded = true))
      await this.#time.until(() => hasEnded, `${method} ${url} gets a response`)
      const response = await pending
      if (response !== null && !isRetryable(response)) return response
    }
  }

  async remove(): Promise<void> {
    await Promise.all(this.all.map((member) => member.remove()))
  }

  async #awaitLeader(): Promise<Member> {
    await this.#time.until(() => this.leader !== null, 'a leader is elected')
    return this.leader ?? this.#awaitLeader()
  }
}

/** Every request sent by this file is idempotent, so a 503 can always be retried. */
function isRetryable({ status }: ApiResponse): boolean {
  return status === 503
}

/** Returns the holder of a lock, or the one with `token` if given. Rejects if there is no such holder. */
export async function readHolder(
  members: Members,
  { lock, token }: { readonly lock: string; readonly token: number | null },
): Promise<Holder> {
  const url = `/v1/locks/${encodeURIComponent(lock)}`
  const { status, body } = await members.request(
    token === null ? { method: 'GET', url } : { method: 'POST', url: `${url}/check`, payload: { token } },
  )
  if (status !== 200) throw unexpected(status, body)
  const holder = holdersIn(body).find((held) => token === null || held.token === token)
  if (holder === undefined) throw new Error(`lock ${lock} is not held${token === null ? '' : ` under token ${token}`}`)
  return { lock, ...holder }
}

/** Releases the holder's lock, or closes its session. It is idempotent, and succeeds if the grant has already ended. */
export async function endHold(members: Members, { lock, token, session }: Holder): Promise<void> {
  if (session !== null) return endSession(members, session)
  const { status, body } = await members.request({
    method: 'POST',
    url: `/v1/locks/${encodeURIComponent(lock)}/release`,
    // With `once`, the run must not count as done when its holder loses the lock.
    payload: { token, outcome: 'failed' },
  })
  if (![200, 204, 412].includes(status)) throw unexpected(status, body)
}

/** Closes a session with all its locks. It is idempotent. */
export async function endSession(members: Members, session: string): Promise<void> {
  const { status, body } = await members.request({
    method: 'DELETE',
    url: `/v1/sessions/${encodeURIComponent(session)}`,
  })
  if (![200, 204, 412].includes(status)) throw unexpected(status, body)
}

/** Revokes or breaks only this grant, as an operator would. It is idempotent. */
export async function revokeOrBreak(
  members: Members,
  { lock, token }: Holder,
  { how, reason }: { readonly how: 'revoke' | 'break'; readonly reason: string | undefined },
): Promise<void> {
  const url = `/v1/locks/${encodeURIComponent(lock)}/${how}`
  const { status, body } = await members.request({ method: 'POST', url, payload: { token, reason } })
  if (status !== 200 && status !== 412) throw unexpected(status, body)
}

function unexpected(status: number, body: unknown): Error {
  return new Error(`the cluster responded with ${status} ${JSON.stringify(body)}`)
}

function holdersIn(body: unknown): Omit<Holder, 'lock'>[] {
  const holders = isRecord(body) && Array.isArray(body['holders']) ? body['holders'] : []
  return holders.flatMap((holder: unknown) => {
    if (!isRecord(holder) || typeof holder['token'] !== 'number') return []
    const session = holder['session']
    return [{ token: holder['token'], session: typeof session === 'string' ? session : null }]
  })
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}
