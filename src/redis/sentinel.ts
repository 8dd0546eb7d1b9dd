// The Sentinel port, through which clients find a working node and follow a failover. Every node accepts every command,
// but all sentinels name the Raft leader as the master, because clients expect them to agree.
import { formatAddress } from '../base/address.ts'
import type { Address } from '../base/address.ts'
import type { NodeId } from '../base/ids.ts'
import type { MemberStatus, RedisAddresses } from '../codec/status-frame.ts'
import type { ServedNode } from '../node/node-interface.ts'
import { unknownSubcommand, wrongArity } from './commands/command.ts'
import type { Plan } from './connection.ts'
import { ErrorReply, map, nullArray, toBytes } from './protocol/reply.ts'
import type { Reply } from './protocol/reply.ts'
import type { Words } from './protocol/request-reader.ts'
import { replyWith } from './session.ts'
import type { PortCommands } from './session.ts'
import type { Subscribers } from './subscriptions.ts'

/** Any name is accepted, but some clients search a list for theirs. The second is the name in Redis's own examples. */
const masterNames = ['holdfast', 'mymaster']
const checkEveryMs = 100
/** A member's addresses rarely change without a restart. */
const refreshEveryMs = 2000

export class Sentinel implements PortCommands {
  readonly mode = 'sentinel'
  readonly #node: ServedNode
  readonly #subscribers: Subscribers
  readonly #timer = setInterval(() => this.#check(), checkEveryMs).unref()
  /** The addresses that the other members last reported. */
  readonly #peers = new Map<NodeId, RedisAddresses>()
  /** The leader and the connected members at the last refresh, and its time. */
  #refreshed = { view: '', at: -Infinity }
  #announced: Address | null = null

  constructor(node: ServedNode, subscribers: Subscribers) {
    this.#node = node
    this.#subscribers = subscribers
  }

  plan([command, subcommand, name]: Words): Plan | undefined {
    if (command.toLowerCase() === 'role') return replyWith(['sentinel', masterNames])
    if (command.toLowerCase() !== 'sentinel') return undefined
    if (subcommand === undefined) throw wrongArity('sentinel')
    return replyWith(this.#query(subcommand, name))
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Without a leader there is no master, so that the client asks another sentinel. */
  #query(subcommand: string, name: string | undefined): Reply {
    const master = this.#master()
    const sentinels = this.#otherSentinels()
    const describe = (as: string, address: Address): Reply =>
      instance(as, address, { flags: 'master', 'num-slaves': '0', 'num-other-sentinels': String(sentinels.length) })
    const named = (): string => {
      if (name === undefined) throw wrongArity(`sentinel|${subcommand.toLowerCase()}`)
      return name
    }
    switch (subcommand.toLowerCase()) {
      case 'get-master-addr-by-name':
        named()
        return master === null ? nullArray : [toBytes(master.host), String(master.port)]
      case 'masters':
        return master === null ? [] : masterNames.map((each) => describe(each, master))
      case 'master':
        return master === null ? new ErrorReply('TRYAGAIN this node knows no leader') : describe(named(), master)
      case 'sentinels':
        return sentinels
      case 'replicas':
      case 'slaves':
        return []
      default:
        throw unknownSubcommand('SENTINEL', subcommand)
    }
  }

  /** This node stands in for a leader that serves no Redis clients, or whose address is not known yet. */
  #master(): Address | null {
    const leader = this.#node.replica?.leader ?? null
    if (leader === null) return null
    return this.#peers.get(leader)?.redis ?? this.#node.setup.redisAddresses?.redis ?? null
  }

  #otherSentinels(): readonly Reply[] {
    return [...this.#peers].flatMap(([member, { sentinel }]) => {
      const flags = this.#node.peers.isConnected(member) ? 'sentinel' : 's_down,sentinel,disconnected'
      return sentinel === null ? [] : [instance(member, sentinel, { flags })]
    })
  }

  #check(): void {
    const { replica, peers, setup } = this.#node
    if (replica === null) return
    const { members } = replica.core.raft
    const view = [replica.leader, ...members.filter((member) => peers.isConnected(member))].join()
    const now = performance.now()
    if (view !== this.#refreshed.view || now - this.#refreshed.at >= refreshEveryMs) {
      this.#refreshed = { view, at: now }
      for (const member of this.#peers.keys()) if (!members.includes(member)) this.#peers.delete(member)
      replica.statuses.collect((statuses) => {
        for (const [member, status] of statuses) if (member !== setup.self) this.#peers.set(member, addressesOf(status))
      })
    }
    // Clients drop their connections on an announcement, so none is made until the leader has reported its address.
    if (replica.leader === setup.self || (replica.leader !== null && this.#peers.has(replica.leader))) this.#announce()
  }

  #announce(): void {
    const [old, master] = [this.#announced, this.#master()]
    if (master === null) return
    this.#announced = master
    if (old === null || formatAddress(old) === formatAddress(master)) return
    for (const name of masterNames) {
      const message = toBytes(`${name} ${old.host} ${old.port} ${master.host} ${master.port}`)
      for (const subscriber of this.#subscribers) subscriber.announce(message)
    }
  }
}

/** A member whose access file is not in force may reject every command, so clients are not sent to it. */
function addressesOf({ redisAddresses, configErrors }: MemberStatus): RedisAddresses {
  return configErrors.some(({ source }) => source === 'access_file')
    ? { ...redisAddresses, redis: null }
    : redisAddresses
}

function instance(name: string, { host, port }: Address, fields: Readonly<Record<string, string>>): Reply {
  return map({ name, ip: toBytes(host), port: String(port), ...fields })
}
