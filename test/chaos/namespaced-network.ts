// Gives each member a network namespace of its own, joined by a bridge. The Linux kernel drops packets for cuts and
// losses, and TCP behaves as in a data centre. Everything lies inside the run's own namespace (sandbox.ts).
import { execFile, execFileSync } from 'node:child_process'
import { ClusterNode } from '../support/processes/process-cluster.ts'
import type { Fault } from './fault.ts'
import { everyWay, troubled } from './network-faults.ts'
import { Troubles } from './peer-network.ts'
import type { ClusterPlan, PeerNetwork, Trouble } from './peer-network.ts'

const bridge = 'holdfast'
const subnet = '10.77.0'
const httpPort = 7100
const peerPort = 7200

export class NamespacedNetwork implements PeerNetwork {
  readonly name = 'in network namespaces'
  readonly nodes: readonly ClusterNode[]
  readonly #troubles = new Troubles(() => this.#apply())
  readonly faults: readonly Fault[] = [
    {
      name: 'packets are lost',
      strike: (strike) => {
        const percent = strike.random.whole(5, 40)
        strike.tell(`${percent} % of the packets between members are lost`)
        return troubled(strike, everyWay(strike, { kind: 'loss', percent }))
      },
    },
  ]

  private constructor(nodes: readonly ClusterNode[]) {
    this.nodes = nodes
  }

  static async lay({ size, folder, program }: ClusterPlan): Promise<NamespacedNetwork> {
    const ids = Array.from({ length: size }, (_, position) => `n${position + 1}`)
    // Without an address of its own a bridge has that of one of its ports, and changes it when that one goes.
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
      const installation = { through: inside(id), ...(program === null ? {} : { program }) }
      return new ClusterNode({ id, host: hostOf(id), httpPort, peerPort }, members, folder, installation)
    })
    return new NamespacedNetwork(nodes)
  }

  /** Pulls the cable of a host, so that neither members nor clients hear anything of it. Returns what plugs it in. */
  unplug(id: string): () => void {
    ip(`link set ${id} down`)
    return () => ip(`link set ${id} up`)
  }

  trouble(troubles: readonly Trouble[]): Promise<() => Promise<void>> {
    return this.#troubles.add(troubles)
  }

  /** Pulls the cable of a host, or puts it back. Without it neither members nor clients get any answer. */
  plug(id: string, isIn: boolean): void {
    ip(`link set ${id} ${isIn ? `master ${bridge}` : 'nomaster'}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { id } of this.nodes) {
      // The link would disappear with its namespace, but too late for the next network.
      ip(`link delete ${id}`)
      ip(`netns delete ${id}`)
    }
    ip(`link delete ${bridge}`)
  }

  /** Each namespace drops packets on arrival. */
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

/** The command prefix that runs a program in there. */
function inside(id: string): readonly string[] {
  return ['nsenter', `--net=/run/netns/${id}`, '--']
}

function enterNft(id: string, rules: string): Promise<void> {
  const [command, ...words] = [...inside(id), 'nft', '-f', '-']
  return new Promise((resolve, reject) => {
    const child = execFile(command, words, (error) => (error === null ? resolve() : reject(error)))
    // The exit code is enough.
    child.stdin?.on('error', () => {})
    child.stdin?.end(rules)
  })
}
