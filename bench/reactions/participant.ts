// One library in one sample: its client, and a rival that holds or revokes a lock from another node.
import { randomUUID } from 'node:crypto'
import { startAdapter } from '../../test/clients/conformance/adapter-process.ts'
import type { Adapter, Channel } from '../../test/clients/conformance/adapter-process.ts'
import { hasFeature } from '../../test/clients/conformance/protocol.ts'
import type { Report, Start } from '../../test/clients/conformance/protocol.ts'
import { callCluster, lockUrl, tokenIn } from '../../test/support/processes/http-client.ts'
import { thisBuild } from '../builds.ts'
import type { Address } from '../connection.ts'
import type { Subject } from './subjects.ts'

/** The default of every Holdfast client. The other systems' adapters ignore it. */
const ttlMs = 30_000
const warmUpPairs = 100

export interface Stage {
  readonly addresses: readonly Address[]
  /** A node that no fault hits. */
  readonly follower: Address
  /** Ends the adapters with the sample. */
  readonly cleanup: DisposableStack
}

/** `leader` is the position of the leader in `addresses`. */
export function stageOf(
  addresses: readonly Address[],
  { leader, cleanup }: { leader: number; cleanup: DisposableStack },
): Stage {
  const follower = addresses.find((_, position) => position !== leader)
  if (follower === undefined) throw new Error('the cluster has no follower')
  return { addresses, follower, cleanup }
}

export class Participant {
  readonly label: string
  /** A name that no other participant uses. */
  readonly lock = `bench/${randomUUID()}`
  readonly #adapter: Adapter
  readonly #isHoldfast: boolean
  readonly #endpoints: readonly string[]
  readonly #follower: string

  private constructor({ system, label }: Subject, adapter: Adapter, { addresses, follower }: Stage) {
    this.label = label
    this.#adapter = adapter
    this.#isHoldfast = system === thisBuild.name
    const endpointOf = ({ host, port }: Address): string => `${this.#isHoldfast ? 'http://' : ''}${host}:${port}`
    this.#endpoints = addresses.map(endpointOf)
    this.#follower = endpointOf(follower)
  }

  /** Starts the adapter, and lets its client connect, find the leader and warm up. */
  static async start(subject: Subject, stage: Stage): Promise<Participant> {
    const adapter = await startAdapter({ teardown: (end) => stage.cleanup.defer(end) }, subject.command)
    const participant = new Participant(subject, adapter, stage)
    for (let pair = 0; pair < warmUpPairs; pair++) {
      const holder = participant.call('withLock')
      await expect(holder, 'started')
      holder.send({ command: 'return' })
      await expect(holder, 'settled')
    }
    return participant
  }

  get canWatch(): boolean {
    return hasFeature(this.#adapter, 'watch')
  }

  get isRevocable(): boolean {
    return this.#isHoldfast || this.#adapter.recipes.includes('revoke')
  }

  /** Starts a recipe for the participant's lock, by default on the client that has all endpoints. */
  call(recipe: Start['recipe'] | 'revoke', options: Partial<Start> = {}): Channel {
    const channel = this.#adapter.channel(randomUUID())
    const { endpoints = this.#endpoints } = options
    // An adapter has one client for each `endpoint`.
    const connection = { endpoint: this.#isHoldfast ? (endpoints[0] ?? '') : endpoints.join(), endpoints }
    const call = { recipe: recipe as Start['recipe'], lock: this.lock, ttlMs, mode: 'exclusive' } as const
    channel.send({ command: 'start', ...call, ...connection, ...options })
    return channel
  }

  /**
   * Lets the rival acquire the lock, and returns a function that releases it. A Holdfast client would move to the
   * leader, so that rival uses plain HTTP.
   */
  async holdAsRival(): Promise<() => Promise<unknown>> {
    if (this.#isHoldfast) {
      const token = tokenIn(await this.#post('acquire', { ttlMs: 600_000 }))
      return () => this.#post('release', { token })
    }
    const holder = this.call('withLock', { endpoints: [this.#follower] })
    await expect(holder, 'started')
    return async () => holder.send({ command: 'return' })
  }

  async revokeAsRival(): Promise<void> {
    if (this.#isHoldfast) await this.#post('revoke', {})
    else await expect(this.call('revoke', { endpoints: [this.#follower] }), 'settled')
  }

  async #post(verb: string, body: object) {
    const response = await callCluster(lockUrl(this.#follower, this.lock, verb), { body })
    if (response.status !== 200) throw new Error(`${verb}: ${response.status} ${response.text}`)
    return response
  }
}

export async function expect(channel: Channel, kind: Report['report']): Promise<Report> {
  const report = await channel.next()
  const hasFailed = (report.report === 'settled' || report.report === 'updated') && report.code !== null
  if (report.report !== kind || hasFailed) throw new Error(`expected ${kind}, but got ${JSON.stringify(report)}`)
  return report
}
