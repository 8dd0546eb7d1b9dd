// The probes of a schedule: new clients that each ask one node for one lock, and retry until they have held it.
import type { NodeId } from '../../../../src/base/ids.ts'
import { Client } from './client.ts'
import type { Probe } from './history.ts'
import type { Recorder } from './recorder.ts'
import { waitMaxMs } from './schedule.ts'

export class Probes {
  readonly #recorder: Recorder
  readonly #clients = new Map<Probe, Client>()

  constructor(recorder: Recorder) {
    this.#recorder = recorder
  }

  get started(): readonly Probe[] {
    return [...this.#clients.keys()]
  }

  get clients(): readonly Client[] {
    return [...this.#clients.values()]
  }

  /** By default, the probe requests a lock that no client has used. */
  start(of: Probe['of'], node: NodeId, lock = `unused${this.#clients.size + 1}`): Client {
    const client = new Client(`probe${this.#clients.size + 1}`, this.#recorder, { usesSessions: false, node })
    client.confine([node])
    const probe = { client: client.name, node, lock, of, startedAt: this.#recorder.now }
    this.#clients.set(probe, client)
    continueProbe(probe, client)
    return client
  }

  /** Lets every probe handle its responses. */
  act(): void {
    for (const [probe, client] of this.#clients) continueProbe(probe, client)
  }
}

/** A probe needs a second request if its first grant expires before its node learns of it. */
function continueProbe({ node, lock }: Probe, client: Client): void {
  if (!client.isIdle) client.act()
  if (client.isIdle && !client.hasHeldLock) client.acquire(lock, node, { waitMs: waitMaxMs, polls: true, holdMs: 0 })
}
