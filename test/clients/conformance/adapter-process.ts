// The driver's end of the line protocol: one adapter process, with a channel for each cell that runs in it.
import { EventEmitter, once } from 'node:events'
import { createInterface } from 'node:readline'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import type { Command, EnvironmentCommand, Hello, Line, Report, WorkerCommand } from './protocol.ts'

/** No cell waits for more than about one TTL, so this only ends the wait for a report that will never come. */
const reportTimeoutMs = 120_000

export interface Channel {
  send(command: Command | WorkerCommand | EnvironmentCommand): void
  /** Passes each report to the listener instead of `next`. */
  listen(listener: (report: Report) => void): void
  /** Resolves with the cell's next report, other than `closed`. */
  next(): Promise<Report>
  /** The reports that `next` has not returned yet. */
  unread(): readonly Report[]
  /** Resolves when the adapter has reported `closed`, which may overtake other reports. */
  closed(): Promise<unknown>
}

export interface Adapter extends Hello {
  readonly pid: number
  channel(cell: string): Channel
  /** What the adapter has written to stderr. */
  log(): string
  /** Signals the adapter and its children, because its command may be a wrapper such as `go run`. */
  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void
}

export async function startAdapter(
  t: { teardown(end: () => void): void },
  [program = '', ...args]: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<Adapter> {
  const child = spawnForTest(program, args, { detached: true, env: { ...process.env, ...variables } })
  const signal: Adapter['signal'] = (name) => {
    if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) process.kill(-child.pid, name)
  }
  t.teardown(() => signal('SIGKILL'))
  let log = ''
  let failure: string | null = null
  const queues = new Map<string, unknown[]>()
  const changes = new EventEmitter().setMaxListeners(0)
  const queueOf = (name: string): unknown[] => queues.getOrInsert(name, [])
  const fail = (why: string): void => {
    failure ??= why
    for (const name of queues.keys()) changes.emit(name)
  }
  child.stdin.on('error', () => {})
  child.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()))
  child.on('error', (error) => fail(error.message)).on('close', (code) => fail(`it exited with ${code}\n${log}`))
  createInterface({ input: child.stdout }).on('line', (line) => {
    try {
      const { cell = 'hello', ...message }: Partial<Line<Report>> = JSON.parse(line)
      const name = message.report === 'closed' ? `${cell} closed` : cell
      queueOf(name).push(message)
      changes.emit(name)
    } catch {
      fail(`it wrote a line that is not a JSON object: ${line}`)
    }
  })

  async function take<Message>(name: string): Promise<Message> {
    const queue = queueOf(name)
    if (queue.length === 0 && failure === null)
      await once(changes, name, { signal: AbortSignal.timeout(reportTimeoutMs) }).catch(() => {})
    if (queue.length === 0) throw new Error(`the adapter sent no report: ${failure ?? 'timed out'}`)
    return queue.shift() as Message
  }

  return {
    ...(await take<Hello>('hello')),
    pid: child.pid ?? -1,
    log: () => log,
    signal,
    channel: (cell) => ({
      send: (command) => void child.stdin.write(`${JSON.stringify({ cell, ...command })}\n`),
      listen: (listener) => void changes.on(cell, () => (queueOf(cell).splice(0) as Report[]).forEach(listener)),
      next: () => take<Report>(cell),
      unread: () => [...queueOf(cell)] as Report[],
      closed: () => take(`${cell} closed`),
    }),
  }
}
