// A schedule or a partition worker in an adapter. Several calls of its work run at once, so the driver keeps all its
// reports, and searches them instead of expecting one order.
import assert from 'node:assert/strict'
import { until } from '../../support/processes/process-cluster.ts'
import type { Channel } from './adapter-process.ts'
import type { Cell } from './cell.ts'
import type { Fault } from './faults.ts'
import { problem } from './gateway.ts'
import type { Start, WorkerReports } from './protocol.ts'

type Kind = keyof WorkerReports
/** `at` is the time of `performance.now()` at which the driver read the report. */
type Entry<Of extends Kind> = WorkerReports[Of] & { readonly report: Of; readonly at: number }
export type Work = Entry<'started'>

export class Worker {
  /** The calls of the work that have not been told to return or throw, by token. */
  readonly running = new Map<number, Work>()
  onStart = (_work: Work): unknown => null
  /** Whether the work returns as soon as the library tells it to stop. */
  isObedient = false
  readonly #channel: Channel
  readonly #entries: Entry<Kind>[] = []
  readonly #seen = new Set<unknown>()

  constructor(channel: Channel) {
    this.#channel = channel
    channel.listen((report) => {
      const entry = { at: performance.now(), ...report } as Entry<Kind>
      this.#entries.push(entry)
      if (report.report === 'started') {
        this.running.set(report.token, entry as Work)
        this.onStart(entry as Work)
      }
      if (report.report === 'stopped' && this.isObedient) this.end(entry as Entry<'stopped'>)
    })
  }

  static start(cell: Cell, options: Partial<Start>): Worker {
    const worker = new Worker(cell.channel)
    cell.start(options)
    return worker
  }

  all<Of extends Kind>(kind: Of): Entry<Of>[] {
    return this.#entries.filter((entry) => entry.report === kind) as unknown as Entry<Of>[]
  }

  /** Waits for the first report with these fields that no earlier call has returned. */
  async next<Of extends Kind>(kind: Of, fields: Partial<WorkerReports[Of]> = {}): Promise<Entry<Of>> {
    const matches = (entry: object) =>
      !this.#seen.has(entry) && Object.entries(fields).every(([name, value]) => Reflect.get(entry, name) === value)
    await this.until(`it reports ${kind} ${JSON.stringify(fields)}`, () => this.all(kind).some(matches))
    const entry = this.all(kind).find(matches) as Entry<Of>
    this.#seen.add(entry)
    return entry
  }

  /** Fails with the worker's latest reports. */
  async until(what: string, condition: () => boolean | Promise<boolean>, pollMs = 100): Promise<void> {
    await until(what, async () => condition(), pollMs).catch((error: unknown) =>
      assert.fail(`${String(error)}; the reports were ${JSON.stringify(this.#entries.slice(-8))}`),
    )
  }

  end({ token }: { token: number }, command: 'return' | 'throw' = 'return'): void {
    if (this.running.delete(token)) this.#channel.send({ command, token })
  }

  async isHeld({ token }: Work): Promise<boolean> {
    this.#channel.send({ command: 'check', token })
    return (await this.next('checked', { token })).held
  }

  /** Stops the worker, lets all its work return, and waits until its call has ended. */
  async leave(): Promise<void> {
    this.onStart = (work) => this.end(work)
    this.#channel.send({ command: 'stop' })
    for (const work of this.running.values()) this.end(work)
    await this.next('settled')
  }

  assertNoErrors(): void {
    assert.deepEqual(this.all('error'), [])
  }
}

/** The cells that both recipes have. With `options`, the work starts at once. */
export function commonCells(options: Partial<Start>) {
  return {
    denied: {
      async play(cell) {
        cell.link.gateway.intercept = () => problem(403, 'forbidden')
        const worker = Worker.start(cell, options)
        await worker.next('error', { code: 'forbidden' })
        cell.link.gateway.intercept = () => undefined
        await worker.next('started')
        await worker.leave()
      },
    },
  } satisfies Record<string, Fault>
}
