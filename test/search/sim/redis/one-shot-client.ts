// A simulated Redis client with the defaults of redis-py or Laravel: one address, keys without a TTL, and no retries. It
// takes a new key each time, so every call should succeed, and a key that is left at the end is stuck.
import type { Word } from '../../../modules/redis/resp.ts'
import { patientMs, timeoutsMs } from './client.ts'
import type { ClientDeps } from './client.ts'
import type { RedisNode } from './cluster.ts'
import type { Wire } from './wire.ts'

type OneShotDeps = Omit<ClientDeps, 'key'>

export class OneShotClient {
  /** The calls that failed before their timeouts. A Redis server that stalls causes none. */
  readonly failedCalls: string[] = []
  /** The keys whose releases were sent. */
  readonly releasedKeys: string[] = []
  /** The keys whose releases got a reply, and that no abandoned acquire may create afterwards. */
  readonly clearedKeys: string[] = []
  readonly #deps: OneShotDeps
  /** Whether its address is that of a load balancer, which chooses a node for each connection. */
  readonly #isBalanced: boolean
  readonly #timeoutMs: number
  #node: RedisNode
  #wire: Wire | null = null

  constructor(deps: OneShotDeps) {
    this.#deps = deps
    this.#node = deps.random.pick(deps.cluster.nodes)
    this.#isBalanced = deps.hasNetworkFaults && deps.random.chance(0.7)
    this.#timeoutMs = deps.random.chance(0.3) ? 60_000 : deps.random.pick(timeoutsMs)
  }

  /** Never ends, but stops with the virtual time. */
  async run(): Promise<never> {
    const { cluster, random, value, hasNetworkFaults } = this.#deps
    const isProtected = this.#timeoutMs >= patientMs || !hasNetworkFaults
    for (let count = 0; ; count++) {
      const key = `${value}.${count}`
      const isHeld = await this.#call(['SET', key, value, 'NX'], /^\+OK/)
      if (isHeld) await cluster.sleep(random.exponential(random.pick([5, 300])))
      // Like Redlock, the client also cleans up after an acquire that has failed.
      this.releasedKeys.push(key)
      const isCleared = await this.#call(['DELEX', key, 'IFEQ', value], isHeld ? /^:1/ : /^:/)
      if (isCleared && isProtected) this.clearedKeys.push(key)
      await cluster.sleep(random.exponential(100))
    }
  }

  async #call(words: readonly Word[], success: RegExp): Promise<boolean> {
    const { cluster, random, log, value } = this.#deps
    if (this.#wire?.isOpen !== true) {
      if (this.#isBalanced) this.#node = random.pick(cluster.nodes)
      this.#wire = cluster.connect(this.#node)
    }
    const wire = this.#wire
    const reply = await wire.call(words, this.#timeoutMs)
    const description = `${value} at ${this.#node.member.id}: ${words.join(' ')}: ${reply}`
    log(description)
    if (reply === 'timeout') wire.close('sent')
    else if (!success.test(reply)) this.failedCalls.push(description)
    return success.test(reply)
  }
}
