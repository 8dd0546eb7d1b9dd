// A command's handle for the cluster. `withCluster` opens it, passes it to the command, and closes it however the command
// ends. This file also reads paginated lists.
import type { Command } from 'commander'
import {
  Credentials,
  isHoldfastError,
  LockClient,
  Operations,
  processEnvironment,
  resolveCredentials,
  resolveOptions,
  singleThreadEnvironment,
} from '../../client/internal.ts'
import type { ClientOptions, Environment, ReadOptions, Trouble } from '../../client/internal.ts'
import { parseHeaderLines } from '../../client/settings/extra-headers.ts'
import type { ExitReason } from './exit-codes.ts'
import { Failure, failureOf } from './failures.ts'
import { withConnection } from './flags.ts'
import type { ConnectionFlags } from './flags.ts'
import { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'

/** Receives the handle, followed by commander's arguments. It may resolve to an exit code. */
type Action<Args extends unknown[]> = (cluster: Cluster, ...args: Args) => Promise<number | void>

/** Adds the flags of `withConnection` to a command, and sets its action. */
export function withCluster<Args extends unknown[]>(command: Command, action: Action<Args>): void {
  withConnection(command).action(clusterAction(action))
}

/** Makes the action for a command that already has the flags of `withConnection`. */
export function clusterAction<Args extends unknown[]>(
  action: Action<Args>,
): (this: Command, ...args: Args) => Promise<void> {
  return async function (...args) {
    await using cluster = new Cluster(this.opts<ConnectionFlags>())
    try {
      process.exitCode = (await action(cluster, ...args)) ?? 0
    } catch (error) {
      const isUnreachable =
        (error instanceof Failure || isHoldfastError(error)) && failureOf(error).ending === 'unreachable'
      if (isUnreachable) warnOfJoinedHeaders(cluster)
      throw error
    }
  }
}

/** Two headers on one line are a valid single header, and a gateway that rejects it looks like a wrong endpoint. */
export function warnOfJoinedHeaders({ flags, output }: Cluster): void {
  const lines = [...(process.env['HOLDFAST_HEADERS'] ?? '').split('\n'), ...(flags.header ?? [])]
  if (!lines.some((line) => /(?:[,;]|\\n) *[A-Za-z][\w-]*:/.test(line))) return
  output.remark(
    'warning: an extra header seems to contain a second one, but only a line break separates headers. ' +
      'Write one in each line of a file, and set HOLDFAST_HEADERS_FILE',
  )
}

/** How long to wait for the cluster to confirm the final releases. It is short because it delays the process exit. */
const closeMaxMs = 3000

export interface Expectation<Result> {
  readonly check: (response: unknown) => response is Result
  /** The exit reason if the response fails the check. Default: `unreachable`. */
  readonly otherwise?: ExitReason
}

/** Each part is opened on first use, so a command that sends nothing needs no valid credentials. */
export class Cluster implements AsyncDisposable {
  readonly flags: ConnectionFlags
  readonly output: Output
  #credentials: Credentials | null = null
  #environment: Environment | null = null
  #operations: Operations | null = null
  #client: LockClient | null = null
  readonly #kept: Disposable[] = []

  constructor(flags: ConnectionFlags) {
    this.flags = flags
    this.output = new Output(flags)
  }

  /** Sends requests to single nodes, without retries. */
  get environment(): Environment {
    return (this.#environment ??= processEnvironment(this.#loadCredentials()))
  }

  /** Whether a rejected key may still be replaced. */
  get hasKeyFile(): boolean {
    return this.#loadCredentials().hasKeyFile
  }

  get tlsOptions(): ReturnType<Credentials['tlsOptions']> {
    return this.#loadCredentials().tlsOptions()
  }

  /** The calls of the API, with retries and failover. They renew no lock. */
  get operations(): Operations {
    return (this.#operations ??= new Operations({
      environment: this.environment,
      options: resolveOptions(this.#clientOptions({})),
    }))
  }

  /**
   * Opens the one client of a supervisor. It renews its locks in this thread, which also extends the deadlines of the
   * watchdogs. If the thread hangs, they kill the commands, and a renewal thread would keep the idle locks forever.
   */
  openClient(options: Pick<ClientOptions, 'ttlMs' | 'owner' | 'onTrouble'>): LockClient {
    this.output.queueStderr()
    this.#client ??= new LockClient(this.#clientOptions(options), singleThreadEnvironment(this.#loadCredentials()))
    return this.#client
  }

  /**
   * Opens a handle that shares no connections or leader hints with this one. A check of the nodes needs it to see what a
   * new client would see, and to leave the route of a later change alone: a hint may lead to another cluster.
   */
  openSeparately(endpoints = this.flags.endpoints): Cluster {
    const separate = new Cluster({ ...this.flags, endpoints })
    separate.#credentials = this.#loadCredentials()
    return separate
  }

  async get<Result>(path: string, expected: Expectation<Result>, options?: ReadOptions): Promise<Result> {
    return checkResponse(this.operations.get(path, options), expected)
  }

  async post<Result>(path: string, body: object, expected: Expectation<Result>): Promise<Result> {
    return checkResponse(this.operations.post(path, body), expected)
  }

  /** Disposes of a resource after the connections. A signal handler must last that long, or a signal would abort the releases. */
  keepUntilClosed<Resource extends Disposable>(resource: Resource): Resource {
    this.#kept.push(resource)
    return resource
  }

  /** Waits until the client's locks have been released, and abandoned acquire requests have been withdrawn. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { unconfirmed = [] } = (await this.#client?.close({ timeoutMs: closeMaxMs })) ?? {}
    for (const { what, name } of unconfirmed)
      this.output.remark(
        `the cluster did not confirm the release of ${what} ${printable(name)}; it expires after its TTL`,
      )
    await this.#operations?.resources.endAll({ timeoutMs: Math.min(this.flags.timeout, closeMaxMs) })
    this.#environment?.close()
    for (const resource of this.#kept) resource[Symbol.dispose]()
  }

  /** Of the client's warnings, only a pause is printed. The commands report other problems in their own messages. */
  #clientOptions(options: Partial<ClientOptions>): ClientOptions {
    const onTrouble = (trouble: Trouble): void => {
      if (trouble.kind === 'paused') this.output.remark(printable(trouble.message))
      options.onTrouble?.(trouble)
    }
    return { endpoints: this.flags.endpoints, timeoutMs: this.flags.timeout, ...options, onTrouble }
  }

  /** All parts share the credentials, so that a pipe is read once, and a warning is printed once. */
  #loadCredentials(): Credentials {
    if (this.#credentials !== null) return this.#credentials
    const { endpoints, header = [] } = this.flags
    const sources = resolveCredentials({ endpoints })
    // The flag adds to the variables, which have the secret headers.
    const headers = { ...sources.headers, ...parseHeaderLines('--header', header) }
    const warn = (message: string): void => this.output.remark(`warning: ${printable(message)}`)
    this.#credentials = new Credentials({ ...sources, headers }, { warn })
    return this.#credentials
  }
}

async function checkResponse<Result>(call: Promise<unknown>, expected: Expectation<Result>): Promise<Result> {
  const { check, otherwise = 'unreachable' } = expected
  const response = await call
  if (check(response)) return response
  throw new Failure(otherwise, 'the response did not come from a Holdfast node. Check --endpoints')
}

const pageMax = 1000

export interface PageRequest {
  readonly limit: number
  readonly cursor?: string
}

interface Page<Item> {
  readonly items: readonly Item[]
  readonly cursor: string | null
}

/** Reads pages of a list until it has `limit` items. `isCut` is true if the list has more items than that. */
export async function readPages<Item>(
  limit: number,
  read: (request: PageRequest) => Promise<Page<Item>>,
): Promise<{ readonly items: readonly Item[]; readonly isCut: boolean }> {
  const items: Item[] = []
  let cursor: string | null = null
  do {
    const page: Page<Item> = await read({
      limit: Math.min(pageMax, limit - items.length),
      ...(cursor === null ? {} : { cursor }),
    })
    items.push(...page.items)
    cursor = page.cursor
  } while (cursor !== null && items.length < limit)
  return { items, isCut: cursor !== null }
}
