// The settings of a local cluster, and the files that store them in its directory. Node N is the member nN, and listens
// on each base port plus N.
import { existsSync, mkdirSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { Failure } from '../../cli/common/failures.ts'
import { readText } from '../../cli/common/files.ts'
import { host } from '../machine/ports.ts'

export interface Layout {
  /** An absolute path without symbolic links. */
  readonly directory: string
  /** The numbers of the members. Empty if the directory has no cluster. */
  readonly nodes: readonly number[]
  readonly bases: { readonly http: number; readonly peer: number }
  /** Null if the nodes do not serve the Redis and Sentinel protocols. */
  readonly redisBases: { readonly redis: number; readonly sentinel: number } | null
  /** Whether a member was added or removed since the bootstrap. */
  readonly hasChangedMembers: boolean
  /** Whether the nodes require TLS and access keys. */
  readonly isSecure: boolean
  /** Null if the network cannot be split. Otherwise relays have the peer ports, and the nodes listen at another base. */
  readonly faults: { readonly listenBase: number } | null
}

export const defaultBases = { http: 7100, peer: 7200, redis: 7300, sentinel: 7400 } as const
export const possibleNodes = firstNodes(9)
/** The files that `readLayout` and `saveLayout` use, apart from those of a secure cluster. */
export const layoutFiles = ['cluster', 'members', 'redis', 'faults']

export function firstNodes(count: number): readonly number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}

export function readLayout(path: string): Layout {
  const directory = canonicalPath(resolve(path))
  const [size = 0, http = defaultBases.http, peer = defaultBases.peer] = readNumbers(join(directory, 'cluster')) ?? []
  const [redis, sentinel] = readNumbers(join(directory, 'redis')) ?? []
  const [listenBase] = readNumbers(join(directory, 'faults')) ?? []
  const members = readNumbers(join(directory, 'members'))
  return {
    directory,
    nodes: members ?? firstNodes(size),
    bases: { http, peer },
    redisBases: redis === undefined || sentinel === undefined ? null : { redis, sentinel },
    hasChangedMembers: members !== null,
    isSecure: existsSync(join(directory, 'env')),
    faults: listenBase === undefined ? null : { listenBase },
  }
}

export function saveLayout({ directory, nodes, bases, redisBases, hasChangedMembers, faults }: Layout): void {
  mkdirSync(directory, { recursive: true })
  saveText(join(directory, 'redis'), redisBases && `${redisBases.redis} ${redisBases.sentinel}\n`)
  saveText(join(directory, 'members'), hasChangedMembers ? `${nodes.join('\n')}\n` : null)
  saveText(join(directory, 'faults'), faults && `${faults.listenBase}\n`)
  saveText(join(directory, 'cluster'), `${nodes.length} ${bases.http} ${bases.peer}\n`)
}

/** Returns null if the file does not exist. */
export function readNumbers(file: string): readonly number[] | null {
  const text = readText(file)
  return text === null ? null : (text.match(/\d+/g) ?? []).map(Number)
}

/** Replaces a file atomically, because other commands may be reading it. Null deletes the file. */
export function saveText(file: string, text: string | null): void {
  if (text === null) return rmSync(file, { force: true })
  const unfinished = `${file}.${process.pid}.unfinished`
  writeFileSync(unfinished, text)
  renameSync(unfinished, file)
}

export function filesOf({ directory }: Layout, node: number) {
  const data = join(directory, `n${node}`)
  return { data, log: `${data}.log`, pid: `${data}.pid`, lock: `${data}.lock` }
}

/** Whether the node's disk belongs to a cluster. A start that fails early can leave one that does not. */
export function isBootstrapped(layout: Layout, node: number): boolean {
  return existsSync(join(filesOf(layout, node).data, 'founding'))
}

export function urlOf({ isSecure, bases }: Layout, node: number): string {
  return `${isSecure ? 'https' : 'http'}://${host}:${bases.http + node}`
}

export function endpointsOf(layout: Layout): readonly string[] {
  return layout.nodes.map((node) => urlOf(layout, node))
}

export function peerAddressOf({ bases }: Layout, node: number): string {
  return `${host}:${bases.peer + node}`
}

/** The addresses at which a node serves clients. */
export function describeAddresses(layout: Layout, node: number): string {
  const { redisBases } = layout
  if (redisBases === null) return urlOf(layout, node)
  return `${urlOf(layout, node)}  Redis port ${redisBases.redis + node}  Sentinel port ${redisBases.sentinel + node}`
}

/** Parses the argument `2` or `n2`. Returns null for anything else. */
export function parseNode(word = ''): number | null {
  return /^n?[1-9]$/.test(word) ? Number(word.at(-1)) : null
}

export function parseMember(layout: Layout, word: string | undefined): number {
  const node = parseNode(word)
  if (node !== null && layout.nodes.includes(node)) return node
  throw new Failure('usage', `specify a node number: ${layout.nodes.join(', ')}`)
}

function canonicalPath(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(canonicalPath(dirname(path)), basename(path))
}
