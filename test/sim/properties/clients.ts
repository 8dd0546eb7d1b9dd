// The clients of a partition schedule. Every call is recorded for the checker, and printed as the line of TypeScript
// that reproduces it.
import { assert } from '../../../src/base/assert.ts'
import { asIndex, asRequestId } from '../../../src/base/ids.ts'
import type { SessionId, Token } from '../../../src/base/ids.ts'
import type { Machine } from '../machines/machine.ts'
import { someLock } from '../world/script.ts'
import type { Script, TrackedCall } from '../world/script.ts'
import type { Call, CallTiming } from './checker.ts'
import { clientNames } from './schedule.ts'
import type { ClientName } from './schedule.ts'

const sessionTtlMs = 8000
const grantTtlMs = 5000
/** The maximum wait of a request. */
export const waitMs = 8000
/** An attempt with a session gets a response after this time, and its request stays queued. */
const pollMs = 2000

interface Attempt {
  /** The attempt's variable name in the printed script. */
  readonly name: string
  readonly tracked: TrackedCall
}

interface Grant {
  /** The name of the attempt that received the grant. */
  readonly name: string
  readonly token: Token
}

interface ClientState {
  readonly name: ClientName
  session: SessionId | null
  /** The client's current request, or null. All its attempts use the same request ID. */
  request: { readonly id: string; readonly attempts: Attempt[] } | null
  /** The client's last released grant, which it may release again. */
  released: Grant | null
  requests: number
  attempts: number
}

export class ScheduleClients {
  readonly calls: Call[] = []
  readonly #script: Script
  readonly #print: (line: string) => void
  readonly #clients: ReadonlyMap<ClientName, ClientState>
  /** Calls whose clients have disconnected. */
  readonly #hungUp = new Set<CallTiming>()

  constructor(script: Script, print: (line: string) => void) {
    this.#script = script
    this.#print = print
    const fresh = { session: null, request: null, released: null, requests: 0, attempts: 0 }
    this.#clients = new Map(clientNames.map((name) => [name, { name, ...fresh }]))
  }

  openSession(client: ClientName): void {
    const script = this.#script
    this.#print(`const ${client} = script.openSession(script.leader, ${sessionTtlMs})`)
    const sentAt = script.now
    const result = script.openSession(script.leader, sessionTtlMs)
    this.#stateOf(client).session = result.session
    const reply = { kind: 'outcome', index: asIndex(script.world.lockChecks.index), result } as const
    this.calls.push({ kind: 'openSession', client, tracked: { reply, sentAt, repliedAt: script.now } })
  }

  /** Sends a new request, or retries the client's current one with the same ID. */
  ask(client: ClientName, at: Machine): void {
    const state = this.#stateOf(client)
    const { session } = state
    state.request ??= this.#newRequest(state)
    const { id, attempts } = state.request
    const name = `${client}${++state.attempts}`
    this.#print(`const ${name} = script.acquire(${at.id}, ${client}Request${state.requests})`)
    const times = session === null ? { ttlMs: grantTtlMs } : { session, pollMs }
    const tracked = this.#script.acquire(at, { requestId: asRequestId(id), waitMs, ...times })
    attempts.push({ name, tracked })
    this.calls.push({ kind: 'ask', client, request: id, tracked })
  }

  /** Disconnects the client's oldest pending call. */
  hangUp(client: ClientName): void {
    const open = this.#openAttempts(client)[0]
    if (open !== undefined) this.#hangUpOne(open)
  }

  /** Disconnects all of the client's calls, and retries its request. */
  retry(client: ClientName, at: Machine): void {
    for (const attempt of this.#openAttempts(client)) this.#hangUpOne(attempt)
    this.ask(client, at)
  }

  /** Abandons the client's request, so that its next call is a new request. */
  giveUp(client: ClientName): void {
    for (const attempt of this.#openAttempts(client)) this.#hangUpOne(attempt)
    this.#stateOf(client).request = null
  }

  /** Releases the client's grant or, if it has none, releases its previous grant again. */
  release(client: ClientName, at: Machine): void {
    const state = this.#stateOf(client)
    const grant = grantOf(state) ?? state.released
    if (grant === null) return
    const { name, token } = grant
    this.#print(`script.send(${at.id}, {`)
    this.#print(`  kind: 'release', lock: someLock, token: grantOf(${name}).token, session: null,`)
    this.#print('})')
    const tracked = this.#script.send(at, { kind: 'release', lock: someLock, token, session: null })
    this.calls.push({ kind: 'release', client, token, tracked })
    if (state.released === grant) return
    state.released = grant
    state.request = null
  }

  renew(client: ClientName, at: Machine): void {
    const state = this.#stateOf(client)
    if (state.session !== null) {
      this.#print(`script.renew(${at.id}, ${client}.session)`)
      this.calls.push({ kind: 'renewSession', client, tracked: this.#script.renew(at, state.session) })
      return
    }
    const grant = grantOf(state)
    if (grant === null) return
    const { name, token } = grant
    this.#print(`script.send(${at.id}, {`)
    this.#print(`  kind: 'renewGrant', lock: someLock, token: grantOf(${name}).token, ttlMs: null,`)
    this.#print('})')
    const tracked = this.#script.send(at, { kind: 'renewGrant', lock: someLock, token, ttlMs: null })
    this.calls.push({ kind: 'renewGrant', client, token, tracked })
  }

  read(at: Machine): void {
    this.#print(`script.beginRead(${at.id})`)
    this.calls.push({ kind: 'read', tracked: this.#script.beginRead(at) })
  }

  /** All holders release their locks. */
  releaseAll(at: Machine): void {
    for (const [client, state] of this.#clients) if (grantOf(state) !== null) this.release(client, at)
  }

  /** Calls that have no response although their client is still connected. */
  get unanswered(): readonly Call[] {
    return this.calls.filter((call) => {
      if (call.kind === 'read') return call.tracked.token === 'waiting'
      return call.tracked.reply === null && !this.#hungUp.has(call.tracked)
    })
  }

  /** Creates a request whose ID is long enough for the API and easy to recognize. */
  #newRequest(state: ClientState): NonNullable<ClientState['request']> {
    const { name, session } = state
    const id = `${name}-${++state.requests}-0000000000000000`
    const own = session === null ? `ttlMs: ${grantTtlMs}` : `session: ${name}.session, pollMs: ${pollMs}`
    this.#print(`const ${name}Request${state.requests} = {`)
    this.#print(`  requestId: asRequestId('${id}'), waitMs: ${waitMs}, ${own},`)
    this.#print('}')
    return { id, attempts: [] }
  }

  #openAttempts(client: ClientName): readonly Attempt[] {
    const attempts = this.#stateOf(client).request?.attempts ?? []
    return attempts.filter(({ tracked }) => tracked.reply === null && !this.#hungUp.has(tracked))
  }

  #hangUpOne({ name, tracked }: Attempt): void {
    this.#print(`${name}.hangUp()`)
    tracked.hangUp()
    this.#hungUp.add(tracked)
  }

  #stateOf(name: ClientName): ClientState {
    const state = this.#clients.get(name)
    assert(state !== undefined, () => `there is ${name}`)
    return state
  }
}

/** The grant that the client has received for its current request, if any. */
function grantOf({ request }: ClientState): Grant | null {
  for (const { name, tracked } of request?.attempts ?? []) {
    const { reply } = tracked
    if (reply?.kind === 'outcome' && reply.result.kind === 'granted') return { name, token: reply.result.token }
  }
  return null
}
