// The network between one process and the nodes. Clients follow the addresses that nodes advertise, so each process gets
// its own /etc/hosts, in which the nodes' names lead to its own relays. A relay delays or holds back data, and firewall
// rules in front of it drop or reject packets. This must run in the sandbox, whose network namespace has nothing else.
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { FaultProxy, pass } from '../../support/proxies/fault-proxy.ts'
import type { ProxyMode } from '../../support/proxies/fault-proxy.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { Command } from './clients.ts'
import { clientPort, hostNames } from './cluster.ts'
import type { Cluster } from './cluster.ts'
import type { EndpointState } from './plan.ts'

/** Each network has its own loopback addresses and firewall table. */
let networkCount = 0

export class Network {
  readonly #table: string
  readonly #relays: readonly FaultProxy[]
  readonly #hostsFile: string

  private constructor(table: string, relays: readonly FaultProxy[], hostsFile: string) {
    this.#table = table
    this.#relays = relays
    this.#hostsFile = hostsFile
  }

  static async open(t: Test, cluster: Cluster): Promise<Network> {
    const number = ++networkCount
    const subnet = `127.${1 + Math.floor(number / 256)}.${number % 256}`
    const relays = await Promise.all(
      cluster.nodes.map(({ place }, index) =>
        FaultProxy.to(
          { host: '127.0.0.1', port: place.httpPort },
          { host: `${subnet}.${index + 1}`, port: clientPort },
        ),
      ),
    )
    const hostsFile = join(temporaryDirectory(t), 'hosts')
    const entries = relays.map(({ address }, index) => `${address.host} ${hostNames[index]}\n`)
    writeFileSync(hostsFile, ['127.0.0.1 localhost\n', ...entries].join(''))
    const table = `ip network${number}`
    await nft(`table ${table} { chain input { type filter hook input priority 0; }; }`)
    t.teardown(() => Promise.all([nft(`delete table ${table}`), ...relays.map((relay) => relay.close())]))
    return new Network(table, relays, hostsFile)
  }

  /** Returns a command that runs the given one in this network, and in a mount namespace of its own. */
  enter(command: Command): Command {
    return ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', this.#hostsFile, ...command]
  }

  /** Changes how each node looks, and resets the packet counts. */
  async apply(states: readonly EndpointState[]): Promise<void> {
    const endpoints = this.#relays.map((relay, index) => ({ relay, state: states[index] ?? { kind: 'healthy' } }))
    const rules = endpoints.flatMap(({ relay, state }) => firewallRules(relay.address.host, state))
    const chain = `${this.#table} input`
    await nft([`flush chain ${chain}`, ...rules.map((rule) => `add rule ${chain} ${rule}`)].join('; '))
    for (const { relay, state } of endpoints) {
      relay.forth = relayMode(state)
      relay.back = relayMode(state)
      if (state.kind === 'refusing' || state.kind === 'shut down') relay.closeConnections()
    }
  }

  closeConnections(): void {
    for (const relay of this.#relays) relay.closeConnections()
  }

  /** For each node, how many packets the process has sent since `apply` to open a connection or to carry data. */
  async countPackets(): Promise<number[]> {
    const listing = await nft(`list table ${this.#table}`)
    return [...listing.matchAll(/counter packets (\d+)/g)].map(([, count]) => Number(count))
  }
}

function firewallRules(host: string, { kind }: EndpointState): string[] {
  const counter = `ip daddr ${host} tcp flags & (syn | psh) != 0 counter`
  switch (kind) {
    case 'healthy':
    case 'silent':
    case 'slow':
      return [counter]
    case 'refusing':
      return [counter, `ip daddr ${host} ip protocol tcp reject with tcp reset`]
    case 'resetting':
      return [counter, `ip daddr ${host} tcp flags & psh != 0 reject with tcp reset`]
    case 'shut down':
      return [counter, `ip daddr ${host} drop`]
    case 'unplugged':
      return [counter, `ip daddr ${host} drop`, `ip saddr ${host} drop`]
  }
}

function relayMode(state: EndpointState): ProxyMode {
  if (state.kind === 'slow') return { kind: 'delay', ms: state.roundTripMs / 2 }
  return state.kind === 'silent' ? { kind: 'cut' } : pass
}

async function nft(commands: string): Promise<string> {
  const { stdout } = await promisify(execFile)('nft', [commands])
  return stdout
}
