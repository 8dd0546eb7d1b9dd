// A pool of HTTP servers that is shared between simulations, because building a server takes longer than a whole
// simulation. Each server is reused for one node after another; the rest of its configuration is the same for all.
import type { App } from '../../../../src/http/server.ts'
import type { HoldfastNode } from '../../../../src/node/node.ts'
import type { ServedNode } from '../../../../src/node/node-interface.ts'
import type { HttpServers } from '../../../../src/testing/member.ts'

class NodeSlot implements ServedNode {
  #node: HoldfastNode
  #isVacant = false

  constructor(node: HoldfastNode) {
    this.#node = node
  }

  enter(node: HoldfastNode): void {
    this.#node = node
    this.#isVacant = false
  }

  leave(): void {
    this.#isVacant = true
  }

  get replica(): ServedNode['replica'] {
    return this.#isVacant ? null : this.#node.replica
  }

  get setup(): ServedNode['setup'] {
    return this.#node.setup
  }

  get bootstrapRecord(): ServedNode['bootstrapRecord'] {
    return this.#node.bootstrapRecord
  }

  get space(): ServedNode['space'] {
    return this.#node.space
  }

  get stalls(): ServedNode['stalls'] {
    return this.#node.stalls
  }

  get peerVersions(): ServedNode['peerVersions'] {
    return this.#node.peerVersions
  }

  get isLeaving(): boolean {
    return this.#node.isLeaving
  }

  get peers(): ServedNode['peers'] {
    return this.#node.peers
  }

  configSources: ServedNode['configSources'] = () => this.#node.configSources()

  get members(): ServedNode['members'] {
    return this.#node.members
  }
}

export class SharedServers implements HttpServers {
  readonly #slots = new Map<App, NodeSlot>()
  readonly #free: App[] = []

  async take(node: HoldfastNode, build: (node: ServedNode) => Promise<App>): Promise<App> {
    const free = this.#free.pop()
    if (free !== undefined) {
      this.#slots.get(free)?.enter(node)
      return free
    }
    const place = new NodeSlot(node)
    const app = await build(place)
    this.#slots.set(app, place)
    return app
  }

  async giveBack(app: App): Promise<void> {
    this.#slots.get(app)?.leave()
    this.#free.push(app)
  }

  async close(): Promise<void> {
    for (const app of this.#slots.keys()) await app.close()
  }
}
