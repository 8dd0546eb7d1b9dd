// The state of one client, and the commands that both ports have: the handshake, authentication, subscriptions and
// health checks. Each port adds its own commands.
import { noCredential } from '../access/access.ts'
import { limits } from '../api/limits.ts'
import type { ProblemDetails } from '../api/problem.ts'
import { ownRelease } from '../base/version.ts'
import type { Authorizer, Caller } from '../service/auth/authorizer.ts'
import { closedProblem } from '../service/auth/enforcement.ts'
import { loginDenial } from '../service/redis/key-permissions.ts'
import { commands, find, syntaxError, unknownCommand, unknownSubcommand, wrongArity } from './commands/command.ts'
import type { Command } from './commands/command.ts'
import { errorOf, passwordAdvice } from './commands/problems.ts'
import type { Connection, Done, Handler, Plan } from './connection.ts'
import { ErrorReply, map, ok, quote, Status } from './protocol/reply.ts'
import type { ProtocolVersion, Reply } from './protocol/reply.ts'
import type { Words } from './protocol/request-reader.ts'
import { Subscriptions } from './subscriptions.ts'
import type { Subscribers } from './subscriptions.ts'

/** The commands that one port adds to a session. */
export interface PortCommands {
  readonly mode: 'standalone' | 'sentinel'
  /** Returns undefined for a command that the port leaves to the session. Throws an ErrorReply. */
  plan(words: Words): Plan | undefined
  closed?(): void
}

export interface SessionDeps {
  readonly id: number
  readonly address: string | null
  readonly connection: Connection
  readonly subscribers: Subscribers
  readonly createCommands: (session: RedisSession) => PortCommands
  readonly authorizer: Authorizer
  authenticate(password: string, done: (result: Caller | ErrorReply) => void): void
}

interface SessionCommand extends Command {
  readonly isPublic?: true
  /** Whether a RESP2 client may send the command while it has subscriptions. */
  readonly isForSubscribers?: true
  run(session: RedisSession, args: readonly string[], done: Done): void
}

/** Clients choose their commands by this version. */
const redisVersion = '7.0.0'
const any = Infinity

export class RedisSession implements Handler {
  protocol: ProtocolVersion = 2
  caller: Caller
  readonly #deps: SessionDeps
  readonly #port: PortCommands
  readonly #subscriptions: Subscriptions
  #name: string | null = null
  #library = 'redis'

  static readonly #commands = commands<SessionCommand>({
    hello: { arity: [0, any], isPublic: true, run: (session, args, done) => session.#hello(args, done) },
    auth: {
      arity: [1, 2],
      isPublic: true,
      run: (session, args, done) => session.#authenticate(args.at(-1) ?? '', done, () => ok),
    },
    quit: { arity: [0, any], isPublic: true, isForSubscribers: true, run: (_, __, done) => done([ok], 'close') },
    ping: { arity: [0, 1], isForSubscribers: true, run: (session, [text], done) => done([session.#pong(text)]) },
    echo: { arity: [1, 1], run: (_, args, done) => done(args) },
    info: { arity: [0, any], run: (session, sections, done) => done([info(session.#port.mode, sections)]) },
    client: { arity: [1, any], run: (session, args, done) => done([session.#client(args)]) },
    subscribe: subscription(1, (session, names) => session.#subscriptions.add('subscribe', names)),
    psubscribe: subscription(1, (session, names) => session.#subscriptions.add('psubscribe', names)),
    unsubscribe: subscription(0, (session, names) => session.#subscriptions.remove('subscribe', names)),
    punsubscribe: subscription(0, (session, names) => session.#subscriptions.remove('psubscribe', names)),
  })

  constructor(deps: SessionDeps) {
    this.#deps = deps
    this.caller = { credential: noCredential, address: deps.address }
    this.#subscriptions = new Subscriptions(deps.subscribers, {
      identity: () => this.identity,
      push: (messages) => this.#deliver(messages),
    })
    this.#port = deps.createCommands(this)
  }

  /** The label of the locks that this client acquires. */
  get owner(): string {
    return this.#name ?? `${this.#library}@${this.#deps.address ?? 'unknown'}`
  }

  /** These two libraries share a connection among all callers, so a close affects more than the command that caused it. */
  get resends(): boolean | null {
    if (this.#library.startsWith('ioredis')) return true
    return this.#library.startsWith('node-redis') ? false : null
  }

  /** Null unless the client has proven an identity with an access key or JWT that is still valid. */
  get identity(): string | null {
    const authentication = this.#deps.authorizer.authenticate(this.caller)
    return authentication.kind === 'proven' ? authentication.identity.name : null
  }

  plan(words: Words): Plan {
    const own = RedisSession.#commands.get(words[0].toLowerCase())
    const dismissal = this.#dismissal(own)
    if (dismissal !== null) return { keys: [], start: (done) => done([errorOf(dismissal)], 'close') }
    try {
      if (own?.isPublic !== true) this.#requireAuthentication()
      if (this.#isListening && own?.isForSubscribers !== true)
        throw new ErrorReply(`ERR Can't execute ${quote(words[0])} while the connection has subscriptions`)
      return this.#port.plan(words) ?? this.#planOwn(words)
    } catch (error) {
      if (error instanceof ErrorReply) return replyWith(error)
      throw error
    }
  }

  closed(): void {
    this.#subscriptions.close()
    this.#port.closed?.()
  }

  /**
   * Why the client gets no more service, or null. A client asks Sentinel for another node, or sends a new password, only
   * when it has to reconnect.
   */
  #dismissal(command: SessionCommand | undefined): ProblemDetails | null {
    const { authorizer } = this.#deps
    if (authorizer.enforcement.isClosed) return closedProblem
    if (!authorizer.isEnforced || command?.isPublic === true || this.caller.credential.kind === 'none') return null
    // The key may have been removed, or the token may have expired, since the client sent it.
    return loginDenial(authorizer, this.caller)
  }

  /** A subscriber may never send another command, so its access is also checked for each message. */
  #deliver(messages: readonly Reply[]): void {
    const dismissal = this.#dismissal(undefined)
    if (dismissal === null) this.#deps.connection.push(messages)
    else this.#deps.connection.push([errorOf(dismissal)], 'close')
  }

  #planOwn(words: Words): Plan {
    const command = find(RedisSession.#commands, words)
    if (command === undefined)
      throw unknownCommand(
        words[0],
        this.#port.mode === 'sentinel' ? 'on the Sentinel port' : 'because it stores only locks',
      )
    return alone((done) => command.run(this, copyOf(words).slice(1), done))
  }

  /** A RESP2 client cannot tell messages from replies, so it only listens while it has subscriptions. */
  get #isListening(): boolean {
    return this.protocol === 2 && this.#subscriptions.count > 0
  }

  /** With `--access report`, the denial is only recorded. */
  #requireAuthentication(): void {
    const { authorizer } = this.#deps
    // `#dismissal` has checked a password that is enforced.
    if (authorizer.isEnforced && this.caller.credential.kind !== 'none') return
    if (loginDenial(authorizer, this.caller) !== null)
      throw new ErrorReply(`NOAUTH Authentication required. ${passwordAdvice}`)
  }

  #authenticate(password: string, done: Done, then: () => Reply): void {
    this.#deps.authenticate(password, (result) => {
      if (result instanceof ErrorReply) return done([result])
      this.caller = result
      done([then()])
    })
  }

  /** `HELLO [version [AUTH user password] [SETNAME name]]` */
  #hello([version = String(this.protocol), ...options]: readonly string[], done: Done): void {
    if (version !== '2' && version !== '3') throw new ErrorReply('NOPROTO unsupported protocol version')
    let password: string | undefined
    let name = this.#name
    while (options.length > 0) {
      const option = options.shift()?.toLowerCase()
      if (option === 'auth' && options.length >= 2) password = options.splice(0, 2)[1]
      else if (option === 'setname' && options.length >= 1) name = label(options.shift() ?? '')
      else throw syntaxError()
    }
    const greet = (): Reply => {
      this.protocol = version === '3' ? 3 : 2
      this.#name = name
      const { id } = this.#deps
      const { mode } = this.#port
      return map({
        server: 'redis',
        version: redisVersion,
        proto: this.protocol,
        id,
        mode,
        role: 'master',
        modules: [],
      })
    }
    if (password !== undefined) return this.#authenticate(password, done, greet)
    this.#requireAuthentication()
    done([greet()])
  }

  #client([subcommand = '', ...args]: readonly string[]): Reply {
    const name = subcommand.toLowerCase()
    const arity = ['id', 'getname'].includes(name) ? 0 : name === 'setname' ? 1 : name === 'setinfo' ? 2 : null
    if (arity === null) throw unknownSubcommand('CLIENT', subcommand)
    if (args.length !== arity) throw wrongArity(`client|${name}`)
    const [first = '', second = ''] = args
    if (name === 'id') return this.#deps.id
    if (name === 'getname') return this.#name
    if (name === 'setname') this.#name = label(first)
    else if (first.toLowerCase() === 'lib-name') this.#library = label(second)?.slice(0, 64) ?? 'redis'
    return ok
  }

  #pong(text: string | undefined): Reply {
    return this.#isListening ? ['pong', text ?? ''] : (text ?? new Status('PONG'))
  }
}

/** The plan of a command without keys. `start` may fail by throwing an ErrorReply before it calls `done`. */
export function alone(start: Plan['start']): Plan {
  return {
    keys: [],
    start: (done, context) => {
      try {
        start(done, context)
      } catch (error) {
        if (!(error instanceof ErrorReply)) throw error
        done([error])
      }
    },
  }
}

/** Words are slices of the input, so a word that outlives its command must be copied, or it retains a whole chunk. */
export function copyOf(words: Words): Words {
  return structuredClone(words)
}

export function replyWith(reply: Reply): Plan {
  return { keys: [], start: (done) => done([reply]) }
}

function subscription(
  min: number,
  change: (session: RedisSession, names: readonly string[]) => readonly Reply[],
): SessionCommand {
  return { arity: [min, any], isForSubscribers: true, run: (session, names, done) => done(change(session, names)) }
}

/** An empty name removes the name. */
function label(text: string): string | null {
  if (!/^[!-~]*$/.test(text) || text.length > limits.labelMax)
    throw new ErrorReply(`ERR Client names must be at most ${limits.labelMax} ASCII characters without spaces`)
  return text === '' ? null : text
}

/** Every node accepts writes, so each one reports that it is a master. */
function info(mode: PortCommands['mode'], names: readonly string[]): string {
  const sections = [
    ['Server', `redis_version:${redisVersion}`, `redis_mode:${mode}`, `holdfast_version:${ownRelease}`],
    ['Persistence', 'loading:0'],
    ['Replication', 'role:master', 'connected_slaves:0'],
    ['Cluster', 'cluster_enabled:0'],
  ] as const
  const wanted = new Set(names.map((name) => name.toLowerCase()))
  const wantsAll = wanted.size === 0 || ['default', 'all', 'everything'].some((name) => wanted.has(name))
  return sections
    .filter(([title]) => wantsAll || wanted.has(title.toLowerCase()))
    .map((lines) => `# ${lines.join('\r\n')}\r\n`)
    .join('\r\n')
}
