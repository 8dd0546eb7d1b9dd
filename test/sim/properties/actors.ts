// The clients of a partition schedule. Every call is recorded for the checker, and printed as the line of TypeScript
// that reproduces it.
import { assert } from '../../../src/base/assert.ts'
import { asIndex, asRequestId } from '../../../src/base/ids.ts'
import type { SessionId, Token } from '../../../src/base/ids.ts'
import type { Machine } from '../machines/machine.ts'
import { someLock } from '../world/script.ts'
import type { Script, Told } from '../world/script.ts'
import type { Call, Spoken } from './judge.ts'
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
  readonly told: Told
}

interface Grant {
  /** The name of the attempt that received the grant. */
  readonly name: string
  readonly token: Token
}

interface Actor {
  readonly name: ClientName
  session: SessionId | null
  /** The client's current request, or null. All its attempts use the same request ID. */
  request: { readonly id: string; readonly attempts: Attempt[] } | null
  /** The client's last released grant, which it may release again. */
  released: Grant | null
  requests: number
  attempts: number
}

export class Actors {
  readonly calls: Call[] = []
  readonly #script: Script
  readonly #print: (line: string) => void
  readonly #actors: ReadonlyMap<ClientName, Actor>
  /** Calls whose clients have disconnected. */
  readonly #hungUp = new Set<Spoken>()

  constructor(script: Script, print: (line: string) => void) {
    this.#script = script
    this.#print = print
    const fresh = { session: null, request: null, released: null, requests: 0, attempts: 0 }
    this.#actors = new Map(clientNames.map((name) => [name, { name, ...fresh }]))
  }

  openSession(client: ClientName): void {
    const script = this.#script
    this.#print(`const ${client} = script.openSession(script.leader, ${sessionTtlMs})`)
    const sentAt = script.now
    const result = script.openSession(script.leader, sessionTtlMs)
    this.#actor(client).session = result.session
    const reply = { kind: 'outcome', index: asIndex(script.world.lockChecks.index), result } as const
    this.calls.push({ kind: 'openSession', client, told: { reply, sentAt, repliedAt: script.now } })
  }

  /** Sends a new request, or retries the client's current one with the same ID. */
  ask(client: ClientName, at: Machine): void {
    const actor = this.#actor(client)
    const { session } = actor
    actor.request ??= this.#newRequest(actor)
    const { id, attempts } = actor.request
    const name = `${client}${++actor.attempts}`
    this.#print(`const ${name} = script.acquire(${at.id}, ${client}Request${actor.requests})`)
    const times = session === null ? { ttlMs: grantTtlMs } : { session, pollMs }
    const told = this.#script.acquire(at, { requestId: asRequestId(id), waitMs, ...times })
    attempts.push({ name, told })
    this.calls.push({ kind: 'ask', client, request: id, told })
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
    this.#actor(client).request = null
  }

  /** Releases the client's grant or, if it has none, releases its previous grant again. */
  release(client: ClientName, at: Machine): void {
    const actor = this.#actor(client)
    const grant = grantOf(actor) ?? actor.released
    if (grant === null) return
    const { name, token } = grant
    this.#print(`script.send(${at.id}, {`)
    this.#print(`  kind: 'release', lock: someLock, token: grantOf(${name}).token, session: null,`)
    this.#print('})')
    const told = this.#script.send(at, { kind: 'release', lock: someLock, token, session: null })
    this.calls.push({ kind: 'release', client, token, told })
    if (actor.released === grant) return
    actor.released = grant
    actor.request = null
  }

  renew(client: ClientName, at: Machine): void {
    const actor = this.#actor(client)
    if (actor.session !== null) {
      this.#print(`script.renew(${at.id}, ${client}.session)`)
      this.calls.push({ kind: 'renewSession', client, told: this.#script.renew(at, actor.session) })
      return
    }
    const grant = grantOf(actor)
    if (grant === null) return
    const { name, token } = grant
    this.#print(`script.send(${at.id}, {`)
    this.#print(`  kind: 'renewGrant', lock: someLock, token: grantOf(${name}).token, ttlMs: null,`)
    this.#print('})')
    const told = this.#script.send(at, { kind: 'renewGrant', lock: someLock, token, ttlMs: null })
    this.calls.push({ kind: 'renewGrant', client, token, told })
  }

  read(at: Machine): void {
    this.#print(`script.beginRead(${at.id})`)
    this.calls.push({ kind: 'read', told: this.#script.beginRead(at) })
  }

  /** All holders release their locks. */
  letGo(at: Machine): void {
    for (const [client, actor] of this.#actors) if (grantOf(actor) !== null) this.release(client, at)
  }

  /** Calls that have no response although their client is still connected. */
  get unanswered(): readonly Call[] {
    return this.calls.filter((call) => {
      if (call.kind === 'read') return call.told.token === 'waiting'
      return call.told.reply === null && !this.#hungUp.has(call.told)
    })
  }

  /** Creates a request whose ID is long enough for the API and easy to recognize. */
  #newRequest(actor: Actor): NonNullable<Actor['request']> {
    const { name, session } = actor
    const id = `${name}-${++actor.requests}-0000000000000000`
    const own = session === null ? `ttlMs: ${grantTtlMs}` : `session: ${name}.session, pollMs: ${pollMs}`
    this.#print(`const ${name}Request${actor.requests} = {`)
    this.#print(`  requestId: asRequestId('${id}'), waitMs: ${waitMs}, ${own},`)
    this.#print('}')
    return { id, attempts: [] }
  }

  #openAttempts(client: ClientName): readonly Attempt[] {
    const attempts = this.#actor(client).request?.attempts ?? []
    return attempts.filter(({ told }) => told.reply === null && !this.#hungUp.has(told))
  }

  #hangUpOne({ name, told }: Attempt): void {
    this.#print(`${name}.hangUp()`)
    told.hangUp()
    this.#hungUp.add(told)
  }

  #actor(name: ClientName): Actor {
    const actor = this.#actors.get(name)
    assert(actor !== undefined, () => `there is ${name}`)
    return actor
  }
}

/** The grant that the client has received for its current request, if any. */
function grantOf({ request }: Actor): Grant | null {
  for (const { name, told } of request?.attempts ?? []) {
    const { reply } = told
    if (reply?.kind === 'outcome' && reply.result.kind === 'granted') return { name, token: reply.result.token }
  }
  return null
}
