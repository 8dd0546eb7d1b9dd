// The commands of the Redis port for one client. A command on keys, a script and the commands between MULTI and EXEC
// each become one transaction of the service, which takes effect completely or not at all.
import { isUtf8 } from 'node:buffer'
import { ProblemError } from '../service/core/rejections.ts'
import type { KeyService } from '../service/redis/key-service.ts'
import { keyLimits, tooLate } from '../service/redis/key-transaction.ts'
import type { CommandWindow, Keys, TransactionResult, WatchedKey } from '../service/redis/key-transaction.ts'
import type { Service } from '../service/service.ts'
import { commands, find, integer, unknownCommand, unknownSubcommand, wrongArity } from './commands/command.ts'
import type { Command } from './commands/command.ts'
import { keyCommands, onlyInScripts, scriptCommands } from './commands/key-commands.ts'
import { errorOf, invalidCode } from './commands/problems.ts'
import type { CommandContext, Done, Plan } from './connection.ts'
import type { PortWatch } from './port-watch.ts'
import { redisLimits } from './protocol/limits.ts'
import { ErrorReply, nullArray, ok, quote, Status } from './protocol/reply.ts'
import type { Reply } from './protocol/reply.ts'
import type { Words } from './protocol/request-reader.ts'
import { Budget } from './scripts/sandbox.ts'
import type { Sandbox } from './scripts/sandbox.ts'
import type { ScriptCache, ScriptUser } from './scripts/script-cache.ts'
import { alone, copyOf, replyWith } from './session.ts'
import type { PortCommands, RedisSession } from './session.ts'

export interface LockCommandsDeps {
  readonly service: Service
  readonly keyService: KeyService
  readonly sandbox: Sandbox
  readonly scripts: ScriptCache
  readonly watch: PortWatch
  /** Called for each command that was dropped, because its client may have given up on it. */
  dropped(): void
}

/** A command on keys or a script, ready to run in a transaction. */
interface Statement {
  /** The keys that the command names. A script may use others. */
  readonly keys: readonly string[]
  readonly deletesByName: boolean
  run(keys: Keys, budget: Budget): Reply
}

/** The commands since MULTI. */
interface Queue {
  readonly statements: Statement[]
  words: number
  bytes: number
  scripts: number
  hasFailed: boolean
}

interface OwnCommand extends Command {
  /** Whether the command runs at once between MULTI and EXEC, instead of being queued. */
  readonly isImmediate?: true
  run(client: LockCommands, args: readonly string[], done: Done, context: CommandContext): void
}

const queued = new Status('QUEUED')
const evalCommands = commands<Command>({ eval: { arity: [2, Infinity] }, evalsha: { arity: [2, Infinity] } })

export class LockCommands implements PortCommands {
  readonly mode = 'standalone'
  readonly #session: RedisSession
  readonly #deps: LockCommandsDeps
  /** Cancel the transactions in progress. */
  readonly #open = new Set<{ cancel?: () => void }>()
  #database = 0
  #watched: readonly WatchedKey[] = []
  #queue: Queue | null = null

  static readonly #commands = commands<OwnCommand>({
    select: { arity: [1, 1], run: (client, [index = ''], done) => done([client.#select(integer(index))]) },
    script: { arity: [1, Infinity], run: (client, args, done) => done([client.#script(args)]) },
    watch: {
      arity: [1, Infinity],
      isImmediate: true,
      run: (client, names, done, context) => client.#watch(names, done, context),
    },
    unwatch: { arity: [0, 0], run: (client, _, done) => done([client.#reset()]) },
    multi: { arity: [0, 0], isImmediate: true, run: (client, _, done) => done([client.#multi()]) },
    exec: { arity: [0, 0], isImmediate: true, run: (client, _, done, context) => client.#exec(done, context) },
    discard: { arity: [0, 0], isImmediate: true, run: (client, _, done) => done([client.#discard()]) },
    role: { arity: [0, 0], run: (_, __, done) => done([['master', 0, []]]) },
    // A write is on a quorum before its reply, so there is nothing to wait for.
    wait: { arity: [2, 2], run: (_, __, done) => done([0]) },
  })

  constructor(session: RedisSession, deps: LockCommandsDeps) {
    this.#session = session
    this.#deps = deps
  }

  plan(words: Words): Plan | undefined {
    if (this.#queue !== null) return this.#planQueued(this.#queue, words)
    const statement = this.#parse(words)
    if (statement === undefined) return this.#planOwn(words)
    return { keys: statement.keys, start: (done, context) => this.#transact(statement, undefined, done, context) }
  }

  closed(): void {
    for (const { cancel } of this.#open) cancel?.()
  }

  #planOwn(words: Words): Plan | undefined {
    const command = find(LockCommands.#commands, words)
    return command && alone((done, context) => command.run(this, copyOf(words).slice(1), done, context))
  }

  #planQueued(queue: Queue, words: Words): Plan | undefined {
    const name = words[0].toLowerCase()
    if (name === 'quit') return undefined
    const { hasFailed } = queue
    // Every error from here on makes EXEC fail.
    queue.hasFailed = true
    const plan = LockCommands.#commands.get(name)?.isImmediate ? this.#planOwn(words) : this.#enqueue(queue, words)
    queue.hasFailed = hasFailed
    return plan
  }

  #enqueue(queue: Queue, words: Words): Plan {
    queue.words += words.length
    queue.bytes += words.reduce((sum, word) => sum + word.length, 0)
    const { requestWords, requestBytes, queuedScripts } = redisLimits
    if (queue.words > requestWords || queue.bytes > requestBytes)
      throw new ErrorReply(`ERR a transaction can have at most ${requestWords} arguments and ${requestBytes} bytes`)
    if (evalCommands.has(words[0].toLowerCase()) && ++queue.scripts > queuedScripts)
      throw new ErrorReply(`ERR a transaction can have at most ${queuedScripts} scripts`)
    const statement = this.#parse(copyOf(words))
    if (statement === undefined) throw unknownCommand(words[0], 'between MULTI and EXEC')
    queue.statements.push(statement)
    return replyWith(queued)
  }

  #parse(words: Words): Statement | undefined {
    if (find(evalCommands, words) !== undefined) return this.#parseEval(words)
    const command = find(keyCommands, words)
    if (command === undefined) return undefined
    if (command.isForScripts) throw onlyInScripts(words[0].toUpperCase())
    const args = words.slice(1)
    return {
      keys: command.isMultiKey ? args : args.slice(0, 1),
      deletesByName: command.deletesByName ?? false,
      run: command.parse(args, false),
    }
  }

  /** `EVAL source count key... argument...`, and EVALSHA with the script's SHA-1 instead of its source. */
  #parseEval([name, sourceOrSha = '', countWord = '', ...rest]: Words): Statement {
    const { sandbox, scripts } = this.#deps
    const count = integer(countWord)
    if (count < 0) throw new ErrorReply("ERR Number of keys can't be negative")
    if (count > rest.length) throw new ErrorReply("ERR Number of keys can't be greater than number of args")
    const user = this.#scriptUser
    const script =
      name.toLowerCase() === 'eval' ? scripts.load(sourceOrSha, user).script : scripts.get(sourceOrSha, user)
    // Clients compare this text.
    if (script === undefined) throw new ErrorReply('NOSCRIPT No matching script. Please use EVAL.')
    const names = rest.slice(0, count)
    const args = rest.slice(count)
    return {
      keys: names,
      deletesByName: false,
      run: (keys, budget) =>
        sandbox.run(script, { keys: names, args, budget, command: (words) => runInScript(keys, words) }),
    }
  }

  #transact(
    statement: Statement,
    watched: readonly WatchedKey[] | undefined,
    done: Done,
    { window, isUnanswered }: CommandContext,
  ): void {
    // The client may send an unanswered DEL again, which would then delete the key of the next holder.
    if (isUnanswered && statement.deletesByName) return done([])
    const { caller, owner } = this.#session
    const database = this.#database
    const options = { owner, watched, window, deletesByName: statement.deletesByName }
    const body = (keys: Keys): Reply => statement.run(inDatabase(keys, database), new Budget())
    this.#call(
      (settled) => this.#deps.keyService.transact(caller, options, body, settled),
      window,
      done,
      (reply: Reply) => reply,
    )
  }

  /** Starts a call of the service, and replies with its result. */
  #call<T>(
    start: (settled: (result: TransactionResult<T>) => void) => () => void,
    window: CommandWindow,
    done: Done,
    replyOf: (value: T) => Reply,
  ): void {
    const call: { cancel?: () => void } = {}
    this.#open.add(call)
    const { watch } = this.#deps
    const { resumedAt } = watch
    call.cancel = start((result) => {
      this.#open.delete(call)
      if (result.kind === 'done') done([replyOf(result.value)])
      else if (result.kind === 'changed') done([nullArray])
      // Clients take any reply, even an error, as a known outcome.
      else if (result.kind === 'unknown') done([], 'close')
      // The node has spent the time for finding a leader in a stall.
      else if (isOutage(result.error) && watch.resumedAt > resumedAt) this.#call(start, window, done, replyOf)
      else this.#fail(result.error, window, done)
    })
  }

  #fail(error: unknown, window: CommandWindow, done: Done): void {
    if (error instanceof ErrorReply) return done([error])
    if (!(error instanceof ProblemError)) {
      this.#deps.service.log.error({ err: error }, 'a Redis command failed')
      return done([new ErrorReply("ERR internal error: see the node's log")])
    }
    const { problem } = error
    const { code } = problem
    const { node } = this.#deps.service
    const leader = node.replica?.leader ?? null
    // Clients pass an error to the application, but send an unanswered command again, so a restart goes unnoticed.
    if (code === 'no_leader' && node.isLeaving) return done([], 'close')
    // The node could serve a late command by now, but the client must show that it still wants it by sending it again.
    if (problem === tooLate || (code === 'no_leader' && leader !== null && window.timeLeftMs() <= 0)) {
      this.#deps.dropped()
      return done([errorOf(tooLate)], 'drop')
    }
    // A client asks Sentinel for another node, or authenticates again, only when it has to reconnect.
    if (code === 'no_leader' || code === 'unauthenticated') return done([errorOf(problem)], 'close')
    // A shortage lasts, and Sentinel names another node unless this one has found no successor.
    const isShort = node.space.shortage !== null && (code === 'disk_low' || code === 'overloaded')
    done([errorOf(problem)], isShort && leader !== node.setup.self ? 'drain' : undefined)
  }

  #select(index: number): Reply {
    if (index < 0 || index >= redisLimits.databases) throw new ErrorReply('ERR DB index is out of range')
    this.#database = index
    return ok
  }

  /** A revoked key needs scripts to release its locks, but must not affect those of its identity. */
  get #scriptUser(): ScriptUser {
    return this.#session.identity
  }

  #script([subcommand = '', ...args]: readonly string[]): Reply {
    const { scripts } = this.#deps
    const [first] = args
    switch (subcommand.toLowerCase()) {
      case 'load':
        if (first === undefined || args.length > 1) throw wrongArity('script|load')
        return scripts.load(first, this.#scriptUser).sha
      case 'exists':
        if (first === undefined) throw wrongArity('script|exists')
        return args.map((sha) => Number(scripts.get(sha, this.#scriptUser) !== undefined))
      case 'flush':
        scripts.flush(this.#scriptUser)
        return ok
      default:
        throw unknownSubcommand('SCRIPT', subcommand)
    }
  }

  #watch(keys: readonly string[], done: Done, { window }: CommandContext): void {
    if (this.#queue !== null) throw new ErrorReply('ERR WATCH inside MULTI is not allowed')
    const isNew = (name: string): boolean => !this.#watched.some(({ lock }) => lock === name)
    const names = [...new Set(keys.map((key) => lockName(key, this.#database)))].filter(isNew)
    if (this.#watched.length + names.length > keyLimits.keysMax)
      throw new ErrorReply(`ERR a client can watch at most ${keyLimits.keysMax} keys`)
    this.#call(
      (settled) => this.#deps.keyService.watchKeys(this.#session.caller, names, settled, window),
      window,
      done,
      (watched: readonly WatchedKey[]) => {
        this.#watched = [...this.#watched, ...watched]
        return ok
      },
    )
  }

  #multi(): Reply {
    if (this.#queue !== null) throw new ErrorReply('ERR MULTI calls can not be nested')
    this.#queue = { statements: [], words: 0, bytes: 0, scripts: 0, hasFailed: false }
    return ok
  }

  #exec(done: Done, context: CommandContext): void {
    const queue = this.#queue
    const watched = this.#watched
    if (queue === null) throw new ErrorReply('ERR EXEC without MULTI')
    this.#reset()
    if (queue.hasFailed) throw new ErrorReply('EXECABORT Transaction discarded because of previous errors.')
    const { statements } = queue
    const run: Statement['run'] = (keys, budget) => statements.map((statement) => statement.run(keys, budget))
    this.#transact(
      { keys: [], deletesByName: statements.every((each) => each.deletesByName), run },
      watched,
      done,
      context,
    )
  }

  #discard(): Reply {
    if (this.#queue === null) throw new ErrorReply('ERR DISCARD without MULTI')
    return this.#reset()
  }

  #reset(): Reply {
    this.#queue = null
    this.#watched = []
    return ok
  }
}

function isOutage(error: unknown): boolean {
  return error instanceof ProblemError && error.problem.code === 'no_leader' && error.problem !== tooLate
}

function runInScript(keys: Keys, words: Words): Reply {
  const command = find(scriptCommands, words)
  if (command === undefined) throw unknownCommand(words[0], 'in scripts')
  return command.parse(words.slice(1), true)(keys)
}

/** A view that takes the keys of a Redis database instead of lock names. */
function inDatabase(keys: Keys, database: number): Keys {
  return {
    get: (key) => keys.get(lockName(key, database)),
    ttlMs: (key) => keys.ttlMs(lockName(key, database)),
    set: (key, value, ttlMs) => keys.set(lockName(key, database), value, ttlMs),
    expire: (key, ttlMs) => keys.expire(lockName(key, database), ttlMs),
    delete: (key) => keys.delete(lockName(key, database)),
  }
}

function lockName(key: string, database: number): string {
  const prefix = database === 0 ? '' : `db${database}/`
  if (!/[\x80-\xff]/.test(key)) return prefix + key
  const bytes = Buffer.from(key, 'latin1')
  if (!isUtf8(bytes))
    throw new ErrorReply(`${invalidCode} key ${quote(key)} is not UTF-8, which the name of a lock must be`)
  return prefix + bytes.toString()
}
