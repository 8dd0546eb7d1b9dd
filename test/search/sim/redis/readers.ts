// Simulated Redis clients that read a key in every way that the port offers, while another client creates it. Their commands reach one
// node within a few milliseconds, so they meet each other's read barriers in every phase. evidence.ts checks each reply.
import { assert } from '../../../../src/base/assert.ts'
import type { Word } from '../../../modules/redis/resp.ts'
import { patientMs } from './client.ts'
import type { ClientDeps } from './client.ts'
import type { RedisNode } from './cluster.ts'

export type ReaderDeps = Omit<ClientDeps, 'key'>

interface Read {
  readonly commands: readonly (readonly Word[])[]
  /** The last reply if the key does not exist. */
  readonly absent: string
}

function readsOf({ key, value }: Pick<ClientDeps, 'key' | 'value'>): readonly Read[] {
  return [
    { commands: [['GET', key]], absent: '$-1' },
    { commands: [['MGET', key]], absent: '*1 $-1' },
    { commands: [['GETRANGE', key, 0, -1]], absent: '$0' },
    { commands: [['EXISTS', key]], absent: ':0' },
    { commands: [['TYPE', key]], absent: '+none' },
    { commands: [['TTL', key]], absent: ':-2' },
    { commands: [['PTTL', key]], absent: ':-2' },
    { commands: [['HOLDFAST.TOKEN', key, value]], absent: '$-1' },
    { commands: [['SET', key, value, 'IFEQ', 'another value', 'GET']], absent: '$-1' },
    { commands: [['EVAL', 'return redis.call("get", KEYS[1])', 1, key]], absent: '$-1' },
    { commands: [['MULTI'], ['GET', key], ['EXEC']], absent: '*1 $-1' },
    { commands: [['WATCH', key], ['MULTI'], ['GET', key], ['EXEC']], absent: '*1 $-1' },
  ]
}

export class Readers {
  readonly #deps: ReaderDeps
  /** The keys whose creation was acknowledged. They are never deleted. */
  readonly #created = new Set<string>()

  constructor(deps: ReaderDeps) {
    this.#deps = deps
  }

  /** Stops with the virtual time, or rejects after a stale read. */
  async run(): Promise<never> {
    const { cluster, random, value } = this.#deps
    for (let count = 0; ; count++) {
      const key = `${value}.${count}`
      const node = random.pick(cluster.nodes)
      const withinMs = random.pick([5, 20, 60])
      const reads = Array.from({ length: random.whole(2, 5) }, async () => {
        await cluster.sleep(random.between(0, withinMs))
        await this.#read(node, key)
      })
      await Promise.all([this.#create(key), ...reads])
      await cluster.sleep(random.exponential(200))
    }
  }

  async #create(key: string): Promise<void> {
    const { cluster, random, value } = this.#deps
    const [reply] = await callInTurn(this.#deps, random.pick(cluster.nodes), [['SET', key, value, 'NX', 'EX', 600]])
    if (reply === '+OK') this.#created.add(key)
  }

  async #read(node: RedisNode, key: string): Promise<void> {
    const { random, value } = this.#deps
    const { commands, absent } = random.pick(readsOf({ key, value }))
    const exists = this.#created.has(key)
    const reply = (await callInTurn(this.#deps, node, commands)).at(-1)
    assert(!exists || reply !== absent, () => `S6: ${commands.flat().join(' ')} misses a key that was created before`)
  }
}

/** Sends the commands one by one on a new connection, and returns their replies. It stops at a timeout. */
export async function callInTurn(
  { cluster, log, value }: ReaderDeps,
  node: RedisNode,
  commands: Read['commands'],
): Promise<readonly string[]> {
  const wire = cluster.connect(node)
  const replies: string[] = []
  for (const words of commands) {
    const reply = await wire.call(words, patientMs)
    replies.push(reply)
    log(`${value} at ${node.member.id}: ${words.join(' ')}: ${reply}`)
    if (reply === 'timeout') break
  }
  wire.close('sent')
  return replies
}
