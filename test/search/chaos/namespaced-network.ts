// Runs each member in its own network namespace, joined by a bridge. The Linux kernel drops packets to create
// partitions and packet loss, so TCP behaves as on a real network. Everything is inside the run's own namespace
// (sandbox.ts).
import { execFile, execFileSync } from 'node:child_process'
import { ClusterNode } from '../../support/processes/process-cluster.ts'
import type { Fault, PeerNetwork } from './fault.ts'
import { onAllLinks, applyLinkFaults } from './network-faults.ts'
import { ActiveLinkFaults } from './peer-network.ts'
import type { ClusterPlan, LinkFault } from './peer-network.ts'

const bridge = 'holdfast'
const subnet = '10.77.0'
const httpPort = 7100
const peerPort = 7200

export class NamespacedNetwork implements PeerNetwork {
  readonly name = 'in network namespaces'
  readonly nodes: readonly ClusterNode[]
  readonly #troubles = new ActiveLinkFaults(() => this.#apply())
  readonly faults: readonly Fault[] = [
    {
      name: 'packets are lost',
      inject: (context) => {
        const percent = context.random.whole(5, 40)
        context.describe(`${percent} % of the packets between members are lost`)
        return applyLinkFaults(context, onAllLinks(context, { kind: 'loss', percent }))
      },
    },
  ]

  private constructor(nodes: readonly ClusterNode[]) {
    this.nodes = nodes
  }

  static async create({ size, directory, program }: ClusterPlan): Promise<NamespacedNetwork> {
    const ids = Array.from({ length: size }, (_, position) => `n${position + 1}`)
    // Give the bridge a fixed MAC address. Otherwise it borrows one from a port, and changes it when that port is
    // removed.
    ip(`link add ${bridge} address 02:00:00:00:00:fe type bridge`)
    ip(`address add ${subnet}.254/24 dev ${bridge}`)
    ip(`link set ${bridge} up`)
    for (const id of ids) {
      ip(`netns add ${id}`)
      ip(`link add ${id} type veth peer name eth0 netns ${id}`)
      ip(`link set ${id} master ${bridge} up`)
      ip(`-n ${id} address add ${hostOf(id)}/24 dev eth0`)
      ip(`-n ${id} link set eth0 up`)
      ip(`-n ${id} link set lo up`)
    }
    const members = ids.map((id) => `${id}=${hostOf(id)}:${peerPort}`).join(',')
    const nodes = ids.map((id) => {
      // Earlier releases, which can run here too, reject the flag but not the variable.
      const through = [...inside(id), 'env', 'HOLDFAST_TRUSTED_NETWORK=true']
      const installation = { through, isOptimized: true, ...(program === null ? {} : { program }) }
      return new ClusterNode({ id, host: hostOf(id), httpPort, peerPort }, members, directory, installation)
    })
    return new NamespacedNetwork(nodes)
  }

  /** Takes a host's link down, disconnecting it from members and clients. Returns a function that reconnects it. */
  unplug(id: string): () => void {
    ip(`link set ${id} down`)
    return () => ip(`link set ${id} up`)
  }

  addLinkFaults(troubles: readonly LinkFault[]): Promise<() => Promise<void>> {
    return this.#troubles.add(troubles)
  }

  /** Attaches a host to the bridge or detaches it. A detached host is unreachable for members and clients. */
  plug(id: string, isIn: boolean): void {
    ip(`link set ${id} ${isIn ? `master ${bridge}` : 'nomaster'}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { id } of this.nodes) {
      // The link would disappear with its namespace, but too late for the next round's network.
      ip(`link delete ${id}`)
      ip(`netns delete ${id}`)
    }
    ip(`link delete ${bridge}`)
  }

  /** Installs nftables rules in each namespace that drop incoming packets according to the active faults. */
  async #apply(): Promise<void> {
    await Promise.all(
      this.nodes.map(({ id: to }) => {
        const rules = this.nodes.map(({ id: from }) => this.#rule(from, to))
        const chain = `chain input {\ntype filter hook input priority 0\n${rules.join('\n')}\n}`
        // Creating the table first makes the delete valid. nft applies all of this at once.
        return enterNft(to, `table ip chaos\ndelete table ip chaos\ntable ip chaos {\n${chain}\n}\n`)
      }),
    )
  }

  #rule(from: string, to: string): string {
    const how = this.#troubles.between(from, to)
    switch (how?.kind) {
      case undefined:
        return ''
      case 'cut':
        return `ip saddr ${hostOf(from)} drop`
      case 'loss':
        return `ip saddr ${hostOf(from)} numgen random mod 100 < ${how.percent} drop`
      case 'delay':
      case 'drip':
        throw new Error(`a network namespace has no ${how.kind}`)
    }
  }
}

function hostOf(id: string): string {
  return `${subnet}.${id.slice(1)}`
}

function ip(words: string): void {
  execFileSync('ip', words.split(' '))
}

/** Returns the command prefix that runs a program in the member's network namespace. */
function inside(id: string): readonly string[] {
  return ['nsenter', `--net=/run/netns/${id}`, '--']
}

function enterNft(id: string, rules: string): Promise<void> {
  const [command, ...words] = [...inside(id), 'nft', '-f', '-']
  return new Promise((resolve, reject) => {
    const child = execFile(command, words, (error) => (error === null ? resolve() : reject(error)))
    // Ignore write errors, because the exit code reports the failure.
    child.stdin?.on('error', () => {})
    child.stdin?.end(rules)
  })
}
