// The Sentinel port, through which clients find a working node and follow a failover. Every node accepts every command,
// but all sentinels name the Raft leader as the master, because clients expect them to agree.
import { formatAddress } from '../base/address.ts'
import type { Address } from '../base/address.ts'
import type { NodeId } from '../base/ids.ts'
import type { MemberStatus, RedisAddresses } from '../codec/status-frame.ts'
import type { ServedNode } from '../node/node-interface.ts'
import { unknownSubcommand, wrongArity } from './commands/command.ts'
import type { Plan } from './connection.ts'
import { redisLimits } from './protocol/limits.ts'
import { ErrorReply, map, nullArray, quote, toBytes } from './protocol/reply.ts'
import type { Reply } from './protocol/reply.ts'
import type { Words } from './protocol/request-reader.ts'
import { replyWith } from './session.ts'
import type { PortCommands, RedisSession } from './session.ts'
import type { Subscribers } from './subscriptions.ts'

/** Some clients search a list for their master's name. The second is the name in Redis's own examples. */
const standardNames = ['holdfast', 'mymaster']
const checkEveryMs = 100
/** A member's addresses rarely change without a restart. */
const refreshEveryMs = 2000

export class Sentinel {
  readonly #node: ServedNode
  readonly #subscribers: Subscribers
  readonly #timer = setInterval(() => this.#check(), checkEveryMs).unref()
  /** The addresses that the other members last reported. */
  readonly #peers = new Map<NodeId, RedisAddresses>()
  /** The leader and the connected members at the last refresh, and its time. */
  #refreshed = { view: '', at: -Infinity }
  /** The master names that the clients of each identity have asked for. Clients ignore announcements of other names. */
  readonly #names = new Map<string | null, Set<string>>()
  #announced: Address | null = null

  constructor(node: ServedNode, subscribers: Subscribers) {
    this.#node = node
    this.#subscribers = subscribers
  }

  commandsFor(session: RedisSession): PortCommands {
    return { mode: 'sentinel', plan: (words) => this.#plan(words, session.identity) }
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #plan([command, subcommand, name]: Words, identity: string | null): Plan | undefined {
    if (command.toLowerCase() === 'role') return replyWith(['sentinel', [...this.#namesOf(identity)]])
    if (command.toLowerCase() !== 'sentinel') return undefined
    if (subcommand === undefined) throw wrongArity('sentinel')
    return replyWith(this.#query(subcommand, name, identity))
  }

  /** Without a leader there is no master, so that the client asks another sentinel. */
  #query(subcommand: string, name: string | undefined, identity: string | null): Reply {
    const master = this.#master()
    const sentinels = this.#otherSentinels()
    const replicas = master === null ? [] : this.#replicasOf(master)
    const counts = { 'num-slaves': String(replicas.length), 'num-other-sentinels': String(sentinels.length) }
    const describe = (as: string, address: Address): Reply =>
      instance(as, address, { flags: 'master', 'role-reported': 'master', ...counts })
    const acceptName = (): string => {
      if (name === undefined) throw wrongArity(`sentinel|${subcommand.toLowerCase()}`)
      return this.#remember(name, identity)
    }
    switch (subcommand.toLowerCase()) {
      case 'get-master-addr-by-name':
        acceptName()
        return master === null ? nullArray : [toBytes(master.host), String(master.port)]
      case 'masters':
        return master === null ? [] : [...this.#namesOf(identity)].map((each) => describe(each, master))
      case 'master': {
        const accepted = acceptName()
        return master === null ? new ErrorReply('TRYAGAIN this node knows no leader') : describe(accepted, master)
      }
      case 'sentinels':
        return sentinels
      case 'replicas':
      case 'slaves':
        return replicas
      default:
        throw unknownSubcommand('SENTINEL', subcommand)
    }
  }

  #namesOf(identity: string | null): Set<string> {
    return this.#names.getOrInsertComputed(identity, () => new Set(standardNames))
  }

  /** Rejects a name that could not be announced. The parts of an announcement are separated by spaces. */
  #remember(name: string, identity: string | null): string {
    const names = this.#namesOf(identity)
    if (names.has(name)) return name
    const { masterNames, masterNameBytes } = redisLimits
    if (!/^[!-~\x80-\xff]+$/.test(name) || name.length > masterNameBytes || names.size >= masterNames)
      throw new ErrorReply(
        `ERR No such master with that name: ${quote(name)}. Use "holdfast", or one of at most ${masterNames} names of 1 to ${masterNameBytes} bytes without spaces`,
      )
    // A word is a slice of the input, which it would retain.
    names.add(structuredClone(name))
    return name
  }

  /** This node stands in for a leader that serves no Redis clients, or whose address is not known yet. */
  #master(): Address | null {
    const leader = this.#node.replica?.leader ?? null
    if (leader === null) return null
    return this.#peers.get(leader)?.redis ?? this.#node.setup.redisAddresses?.redis ?? null
  }

  /**
   * StackExchange.Redis must know the next master as a replica. It otherwise forgets the old one only in part, and every
   * call of RedLock.net then fails.
   */
  #replicasOf(master: Address): readonly Reply[] {
    const { setup, peers } = this.#node
    const link = { 'master-link-status': 'ok', 'master-host': toBytes(master.host), 'master-port': String(master.port) }
    return [[setup.self, setup.redisAddresses] as const, ...this.#peers].flatMap(([member, addresses]) => {
      const address = addresses?.redis ?? null
      if (address === null || formatAddress(address) === formatAddress(master)) return []
      const flags = member === setup.self || peers.isConnected(member) ? 'slave' : 's_down,slave,disconnected'
      return [instance(toBytes(formatAddress(address)), address, { flags, 'role-reported': 'slave', ...link })]
    })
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
      replica.operators.statuses.collect((statuses) => {
        for (const [member, status] of statuses) if (member !== setup.self) this.#peers.set(member, addressesOf(status))
      })
    }
    // Clients drop their connections on an announcement, so none is made until the leader has reported its address.
    if (replica.leader === setup.self || (replica.leader !== null && this.#peers.has(replica.leader))) this.#announce()
  }

  #announce(): void {
    const old = this.#announced
    const master = this.#master()
    if (master === null) return
    this.#announced = master
    if (old === null || formatAddress(old) === formatAddress(master)) return
    const change = toBytes(`${old.host} ${old.port} ${master.host} ${master.port}`)
    for (const subscriber of this.#subscribers)
      for (const name of this.#namesOf(subscriber.identity)) subscriber.announce(`${name} ${change}`)
  }
}

/** A member whose access file failed to reload may reject every command, so clients are not sent to it. */
function addressesOf({ redisAddresses, configErrors }: MemberStatus): RedisAddresses {
  return configErrors.some(({ source }) => source === 'access_file')
    ? { ...redisAddresses, redis: null }
    : redisAddresses
}

function instance(name: string, { host, port }: Address, fields: Readonly<Record<string, string>>): Reply {
  return map({ name, ip: toBytes(host), port: String(port), ...fields })
}
