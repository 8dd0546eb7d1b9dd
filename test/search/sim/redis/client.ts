// A simulated Redis lock library. Like redis-semaphore, it uses one value for all its grants. After a timeout it closes
// its connection and opens another, where it sends the command again or goes on to release the lock.
import type { Word } from '../../../modules/redis/resp.ts'
import type { Random } from '../../../support/random.ts'
import type { RedisCluster } from './cluster.ts'
import type { Wire } from './wire.ts'

/** From this timeout on, a client is protected even if its close is lost or delayed. */
export const patientMs = 1500
export const timeoutsMs = [100, 250, 400, 1000, patientMs, 2000, 2000]

export interface ClientDeps {
  readonly cluster: RedisCluster
  readonly random: Random
  readonly key: string
  readonly value: string
  /** Whether the network may hold back a client's commands and its close. */
  readonly hasNetworkFaults: boolean
  readonly log: (line: string) => void
}

export class LockLibrary {
  readonly key: string
  value: string
  /** The client relies on its lock until this time. */
  holdsUntil = 0
  /** From the reply to a release until the next acquire, the key must not have this client's value. */
  hasReleased = false
  readonly counts = { grants: 0, timeouts: 0, closes: 0 }
  readonly #deps: ClientDeps
  readonly #usesSentinel: boolean
  readonly #timeoutMs: number
  #wire: Wire | null = null

  constructor(deps: ClientDeps) {
    this.#deps = deps
    this.key = deps.key
    this.value = deps.value
    this.#usesSentinel = deps.random.chance(0.5)
    this.#timeoutMs = deps.random.pick(timeoutsMs)
  }

  /** Never ends, but stops with the virtual time. */
  async run(): Promise<never> {
    const { cluster, random, key, hasNetworkFaults } = this.#deps
    // As on Redis, a command that the network holds back for longer than the timeout can take effect late.
    const isProtected = this.#timeoutMs >= patientMs || !hasNetworkFaults
    const ttlMs = random.pick([3000, 60_000])
    const lease = async (condition: readonly Word[], mayResend: boolean): Promise<boolean> => {
      const sentAt = cluster.time.now()
      const isHeld = (await this.#call(['SET', key, this.value, 'PX', ttlMs, ...condition], mayResend)) === '+OK'
      if (isHeld) this.holdsUntil = sentAt + ttlMs
      return isHeld
    }
    let mayOwnKey = false
    for (let attempt = 0; ; attempt++) {
      this.hasReleased = false
      if (!isProtected) this.value = `${this.#deps.value}.${attempt}`
      const { value } = this
      // After a release without a reply, the client takes its key again in place if it is still there.
      let isHeld = (mayOwnKey && (await lease(['IFEQ', value], true))) || (await lease(['NX'], random.chance(0.5)))
      if (isHeld) this.counts.grants++
      while (isHeld) {
        await this.#sleep(random.pick([20, 200, 1500]))
        isHeld = random.chance(0.3) && (await lease(['IFEQ', value], true))
      }
      // Even an acquire that was rejected is cleaned up, because its first copy may have taken the lock.
      this.holdsUntil = 0
      const reply = await this.#call(['DELEX', key, 'IFEQ', value], random.chance(0.7))
      this.hasReleased = reply.startsWith(':') && isProtected
      mayOwnKey = !reply.startsWith(':')
      await this.#sleep(random.pick([5, 200, 1500]))
    }
  }

  async #call(words: readonly Word[], mayResend: boolean): Promise<string> {
    const { random, log, value } = this.#deps
    for (;;) {
      const wire = this.#wire?.isOpen === true ? this.#wire : this.#connect()
      const reply = await wire.call(words, this.#timeoutMs)
      log(`${value}: ${words.join(' ')}: ${reply}`)
      if (reply !== 'timeout' && reply !== 'closed') return reply
      this.counts[reply === 'timeout' ? 'timeouts' : 'closes']++
      wire.close(this.#timeoutMs < patientMs || random.chance(0.5) ? 'sent' : 'lost')
      if (!mayResend) return reply
      await this.#sleep(random.pick([1, 50]))
    }
  }

  #connect(): Wire {
    const { cluster, random, log, value } = this.#deps
    const node = (this.#usesSentinel ? cluster.leader : null) ?? random.pick(cluster.nodes)
    log(`${value}: connects to ${node.member.id}`)
    this.#wire = cluster.connect(node)
    return this.#wire
  }

  #sleep(meanMs: number): Promise<void> {
    const { cluster, random } = this.#deps
    return cluster.sleep(random.exponential(meanMs))
  }
}
