// Records the events of a client's listener, and asks its readiness probe.
import { until } from '../../../support/processes/process-cluster.ts'
import type { Channel } from '../adapter-process.ts'
import type { ListenerReport } from '../protocol.ts'
import type { Scene } from './scene.ts'

type Kind = ListenerReport['event']

export class Listener {
  readonly events: ListenerReport[] = []
  readonly #probeResults: boolean[] = []
  readonly #channel: Channel

  private constructor(channel: Channel) {
    this.#channel = channel
    channel.listen((report) => {
      if (report.report === 'heard') this.events.push(report)
      if ('reachable' in report) this.#probeResults.push(report.reachable)
    })
  }

  /** It must precede the other calls of the scene, because it creates the client. */
  static async start(scene: Scene): Promise<Listener> {
    const caller = scene.start('listen')
    await caller.next('listening')
    return new Listener(caller.channel)
  }

  /** The kinds of the events so far, in order. Without arguments, it includes all kinds. */
  kinds(...wanted: readonly Kind[]): Kind[] {
    return this.events.map(({ event }) => event).filter((kind) => wanted.length === 0 || wanted.includes(kind))
  }

  /** Waits for the first event of a kind, and optionally of a lock. */
  heard(kind: Kind, lock?: string): Promise<ListenerReport> {
    const matches = (report: ListenerReport): boolean =>
      report.event === kind && (lock === undefined || report.lock === lock)
    return until(`the listener gets ${kind}`, async () => this.events.find(matches))
  }

  async isReachable(): Promise<boolean> {
    this.#channel.send({ command: 'check' })
    await until('the probe has a result', async () => this.#probeResults.length > 0)
    return this.#probeResults.shift() === true
  }
}
