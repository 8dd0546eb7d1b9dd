// `holdfast top`: shows a live view of the cluster, refreshed every `--interval`, until q, Control-C or the last of
// `--frames`. On a terminal it uses the alternate screen and restores the normal one on any exit. Otherwise it prints
// the frames one after another.
import { setTimeout } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { Option } from 'commander'
import type { Command } from 'commander'
import { isHoldfastError } from '../../client/internal.ts'
import { readPages, withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { ifAvailable, readDeadlocks } from '../common/diagnostics.ts'
import { count, intervalOption, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { queryNodes, queryPauses } from '../common/nodes.ts'
import { SignalHandler } from '../supervise/signals.ts'
import { screenOf } from '../output/top-screen.ts'
import type { Line, Size, Snapshot } from '../output/top-screen.ts'

interface TopFlags extends ConnectionFlags {
  readonly interval: number
  readonly frames: number
  readonly once: boolean
}

/** The maximum number of locks read per frame, which bounds the load on a cluster with millions of locks. */
const locksMax = 5000
/** How long a frame waits for unresponsive nodes. */
const responseMaxMs = 2000
/** The frame size when stdout is not a terminal. The width is unlimited, because scripts need full names. */
const withoutTerminal: Size = { columns: Infinity, rows: 40 }

export function addTop(program: Command): void {
  const command = withExamples(program.command('top'), 'holdfast top', 'holdfast top --once')
    .summary('show a live view of nodes, held locks and queues')
    .description(
      `Show a live view of the nodes, pauses, suspected deadlocks, the longest-held locks and the longest queues. Only the first ${locksMax} locks by name are read. Press q to quit.`,
    )
    .addOption(intervalOption('refresh interval'))
    .addOption(
      new Option('--frames <count>', 'exit after this many frames')
        .default(Infinity, 'unlimited')
        .argParser(count({ min: 1 })),
    )
    .addOption(
      new Option('--once', 'print one frame as plain text and exit').default(false).conflicts(['frames', 'interval']),
    )
  withCluster(command, top)
}

async function top(cluster: Cluster, flags: TopFlags): Promise<number> {
  const { output } = cluster
  const signals = cluster.keepUntilClosed(new SignalHandler())
  const framesMax = flags.once ? 1 : flags.frames
  using screen = isatty(1) && !flags.once && !output.isJson ? new Screen(signals) : null
  let before: Snapshot | null = null
  for (let frame = 0; frame < framesMax && !signals.ended.aborted; frame++) {
    if (frame > 0) await sleep(flags.interval, signals.ended)
    if (signals.ended.aborted) break
    const now = await takeSnapshot(cluster, signals.ended)
    // Discard an interrupted snapshot, which would look like an unresponsive cluster.
    if (signals.ended.aborted) break
    const lines = (size: Size): readonly Line[] => screenOf(now, before, size)
    if (screen !== null) screen.paint(lines)
    else output.result(now, () => [...(frame === 0 ? [] : ['']), ...lines(withoutTerminal).map(({ text }) => text)])
    before = now
  }
  return signals.code ?? 0
}

async function takeSnapshot(cluster: Cluster, signal: AbortSignal): Promise<Snapshot> {
  const { endpoints } = cluster.flags
  await using separate = cluster.openSeparately()
  const query = (urls: readonly string[]) =>
    queryNodes(separate.environment, { endpoints: urls, timeoutMs: responseMaxMs })
  const [configured, { items, isCut }, found] = await Promise.all([
    query(endpoints),
    readLocks(cluster, signal),
    ifAvailable(readDeadlocks(cluster, { signal, timeoutMs: responseMaxMs })),
  ])
  // All configured nodes may have been replaced since the command started.
  const learned = cluster.operations.endpoints.filter((url) => !endpoints.includes(url))
  const nodes =
    learned.length > 0 && configured.every(({ kind }) => kind === 'silent') ? await query(learned) : configured
  const at = new Date()
  const monotonicMs = performance.now()
  const pauses = await queryPauses(separate.environment, nodes, responseMaxMs)
  return { at, monotonicMs, nodes, locks: items, isCut, deadlocks: found?.deadlocks, pauses }
}

/**
 * Returns null items if the locks cannot be read, as without a quorum. The screen reports that and keeps refreshing.
 */
async function readLocks(cluster: Cluster, signal: AbortSignal): Promise<{ items: Snapshot['locks']; isCut: boolean }> {
  try {
    return await readPages(locksMax, async (page) => {
      const { locks, cursor } = await cluster.operations.locks(page, { signal, timeoutMs: responseMaxMs })
      return { items: locks, cursor }
    })
  } catch (error) {
    if (!isHoldfastError(error)) throw error
    return { items: null, isCut: false }
  }
}

/** Switches the terminal to the alternate screen and raw mode with a hidden cursor, and restores it on disposal. */
class Screen implements Disposable {
  readonly #isBold = process.env['NO_COLOR'] === undefined || process.env['NO_COLOR'] === ''
  #last: ((size: Size) => readonly Line[]) | null = null
  readonly #signals: SignalHandler

  constructor(signals: SignalHandler) {
    this.#signals = signals
    process.stdout.write('\x1b[?1049h\x1b[?25l')
    process.on('exit', this.#leave)
    signals.deliverTo((signal) => {
      if (signal === 'SIGWINCH') this.#repaint()
      else if (signal === 'SIGTSTP') this.#suspend()
      else if (signal === 'SIGCONT') this.#resume()
      else if (signal !== 'SIGUSR1' && signal !== 'SIGUSR2') signals.end(signal)
    })
    if (process.stdin.isTTY) process.stdin.setRawMode(true).on('data', this.#onKey)
  }

  paint(lines: (size: Size) => readonly Line[]): void {
    this.#last = lines
    this.#repaint()
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#leave)
    this.#signals.deliverTo(null)
    this.#leave()
    process.stdin.off('data', this.#onKey).pause()
  }

  #repaint(): void {
    // Some terminals do not report their size.
    const size = { columns: process.stdout.columns || 80, rows: process.stdout.rows || 24 }
    const lines = this.#last?.(size) ?? []
    const painted = lines.map(({ text, isTitle }) => `${isTitle && this.#isBold ? `\x1b[1m${text}\x1b[m` : text}\x1b[K`)
    process.stdout.write(`\x1b[H${painted.join('\r\n')}\x1b[J`)
  }

  readonly #leave = (): void => {
    if (process.stdin.isTTY) process.stdin.setRawMode(false)
    process.stdout.write('\x1b[?25h\x1b[?1049l')
  }

  #suspend(): void {
    this.#leave()
    process.kill(process.pid, 'SIGSTOP')
  }

  #resume(): void {
    if (process.stdin.isTTY) process.stdin.setRawMode(true)
    process.stdout.write('\x1b[?1049h\x1b[?25l')
    this.#repaint()
  }

  /** In raw mode, Control-C and Control-Z arrive as ordinary input and raise no signals. */
  readonly #onKey = (keys: Buffer): void => {
    const text = keys.toString()
    if (text === 'q' || text === 'Q') this.#signals.end(null)
    if (text === '\x03') this.#signals.end('SIGINT')
    if (text === '\x1a') this.#suspend()
  }
}

/** The longest delay of a Node.js timer. A timer with a longer delay fires immediately. */
const timerMaxMs = 2 ** 31 - 1

type Timer = (ms: number, value: undefined, options: { readonly signal: AbortSignal }) => Promise<void>

/** Sleeps for `ms`, which may exceed the timer limit. Resolves early if `signal` aborts. */
export async function sleep(ms: number, signal: AbortSignal, timer: Timer = setTimeout): Promise<void> {
  for (let leftMs = ms; leftMs > 0 && !signal.aborted; leftMs -= timerMaxMs)
    await timer(Math.min(leftMs, timerMaxMs), undefined, { signal }).catch(() => {})
}
