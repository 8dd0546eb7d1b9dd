// Splits the clients into two groups, so that one can be partitioned. Near clients connect to the members directly; far
// clients connect through one proxy per member. Members advertise the proxy's address, so a far client that follows the
// leader still goes through a proxy. While the far side is cut off, the near side acquires the locks that it loses.
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { FaultProxy, pass } from '../../support/proxies/fault-proxy.ts'
import type { ProxyMode } from '../../support/proxies/fault-proxy.ts'

export class FarSide implements AsyncDisposable {
  readonly #proxies: readonly FaultProxy[]

  private constructor(proxies: readonly FaultProxy[]) {
    this.#proxies = proxies
  }

  static async of(nodes: readonly ClusterNode[]): Promise<FarSide> {
    const proxies = nodes.map(({ place }) => FaultProxy.to({ host: place.host ?? '127.0.0.1', port: place.httpPort }))
    return new FarSide(await Promise.all(proxies))
  }

  /** The proxy URLs, in node order. */
  get urls(): readonly string[] {
    return this.#proxies.map(({ url }) => url)
  }

  set mode(mode: ProxyMode) {
    for (const proxy of this.#proxies) {
      proxy.forth = mode
      proxy.back = mode
    }
  }

  heal(): void {
    this.mode = pass
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#proxies.map((proxy) => proxy.close()))
  }
}
