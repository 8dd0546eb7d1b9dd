// Ends a program while a rival waits for its lock, and records what happens. It does not know the expected result.
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { operatorAt } from '../../support/toolchains/python.ts'
import { call, lockUrl } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { Command } from './commands.ts'
import { failureMessage, Program } from './program.ts'
import type { Cell } from './table.ts'

/** All limits of a close are multiples of this time, so a busy machine can be late by almost as much. */
export const stepMs = 15_000
/** A wait that outlasts the longest limit and a further TTL counts as one without a limit. */
const patienceMs = 2 * stepMs + 10_000

export interface Observation {
  readonly lock: string
  readonly events: readonly string[]
  /** When the test first saw each event before it unblocked the work, counted from the ending. */
  readonly seenAtMs: ReadonlyMap<string, number>
  /** Whether the program's grant still existed just after its exit. */
  readonly isLeftHeld: boolean
  readonly exitCode: number | null
  readonly stderr: string
}

/** Programs start one at a time, because many at once would starve the renewals of the others. */
let lastStart: Promise<unknown> = Promise.resolve()

export async function observe(t: Test, cell: Cell, command: Command, url: string): Promise<Observation> {
  const { argument, signal } = cell.row.ending
  const name = randomUUID()
  const lock = cell.holder === 'partitions' ? `${name}/partitions/0` : name
  const starting = lastStart.then(() => start(t, [...command, argument, cell.holder, cell.work, name], url))
  lastStart = Promise.allSettled([starting])
  const program = await starting

  const operator = operatorAt(url)
  const [grant] = (await operator.inspect(lock)).holders
  if (grant === undefined) throw new Error(`the program does not hold ${lock}:\n${program.stderr}`)
  await using _rival = startRival(program, lockUrl(url, lock, 'acquire'))
  await operator.queued(lock)

  const endedAt = performance.now()
  program.create('end')
  if (signal !== undefined) program.signal(signal)
  const seenAtMs = await watch(program, endedAt)

  program.create('unblock')
  await until('the program has exited', async () => program.events.includes('exited'))
  const isLeftHeld = (await operator.inspect(lock)).holders.some(({ token }) => token === grant.token)
  return { lock, events: program.events, seenAtMs, isLeftHeld, exitCode: await program.exited, stderr: program.stderr }
}

async function start(t: Test, command: Command, url: string): Promise<Program> {
  const program = new Program(t, command, url)
  await until('the work has started', async () => program.events.length > 0)
  if (program.events[0] !== 'started') throw new Error(`the program ended before its work:\n${program.stderr}`)
  return program
}

function startRival(program: Program, acquireUrl: string): AsyncDisposable {
  const waitMs = 240_000
  const withdrawal = new AbortController()
  const ended = call(acquireUrl, {
    body: { waitMs, ttlMs: waitMs },
    timeoutMs: waitMs,
    signal: withdrawal.signal,
  }).then(
    ({ status, text }) => {
      if (status !== 200) throw new Error(`the rival has stopped waiting: ${text}`)
      program.record('rival')
    },
    (error: unknown) => {
      if (!withdrawal.signal.aborted) throw error
    },
  )
  return {
    [Symbol.asyncDispose]() {
      withdrawal.abort()
      return ended
    },
  }
}

/** Watches until the work begins to stop, the process exits, or no limit can apply any more. */
async function watch(program: Program, endedAt: number): Promise<ReadonlyMap<string, number>> {
  const seenAtMs = new Map<string, number>()
  for (;;) {
    const events = [...program.events, ...(program.stderr.includes(failureMessage) ? ['printed'] : [])]
    const elapsedMs = performance.now() - endedAt
    for (const event of events) seenAtMs.getOrInsert(event, elapsedMs)
    if (seenAtMs.has('stopping') || seenAtMs.has('exited') || elapsedMs > patienceMs) return seenAtMs
    await sleep(100)
  }
}
