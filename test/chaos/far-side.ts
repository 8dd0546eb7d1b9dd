// Splits the clients into two groups, so that one can be partitioned. Near clients connect to the members directly; far
// clients connect through one proxy per member. Members advertise the proxy's address, so a far client that follows the
// leader still goes through a proxy. While the far side is cut off, the near side acquires the locks that it loses.
import type { ClusterNode } from '../support/processes/process-cluster.ts'
import { FaultProxy, pass } from '../support/proxies/fault-proxy.ts'
import type { Manner } from '../support/proxies/fault-proxy.ts'

export class FarSide implements AsyncDisposable {
  readonly #doors: readonly FaultProxy[]

  private constructor(doors: readonly FaultProxy[]) {
    this.#doors = doors
  }

  static async of(nodes: readonly ClusterNode[]): Promise<FarSide> {
    const doors = nodes.map(({ place }) => FaultProxy.to({ host: place.host ?? '127.0.0.1', port: place.httpPort }))
    return new FarSide(await Promise.all(doors))
  }

  /** The proxy URLs, in node order. */
  get urls(): readonly string[] {
    return this.#doors.map(({ url }) => url)
  }

  set manner(manner: Manner) {
    for (const door of this.#doors) {
      door.forth = manner
      door.back = manner
    }
  }

  heal(): void {
    this.manner = pass
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#doors.map((door) => door.close()))
  }
}
