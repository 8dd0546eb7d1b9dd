// The table of endings: what happens to running work in each way that a program can end. docs/reference/clients.md
// states the same table, and explains its results.

export const clients = ['Node.js', 'Python', 'asyncio', 'Go', 'Java'] as const
export type Client = (typeof clients)[number]

export type Holder = 'lock' | 'leader' | 'schedule' | 'partitions' | 'session' | 'member'
export type KindOfWork = 'obeys' | 'blocked'

interface Column {
  readonly title: string
  /** The holders that have the same results. Each gets a cell of its own. */
  readonly holders: readonly Holder[]
  readonly work: KindOfWork
}

const otherHolders: readonly Holder[] = ['lock', 'leader', 'partitions', 'session', 'member']

export const columns = [
  { title: 'Work that obeys', holders: otherHolders, work: 'obeys' },
  { title: 'Blocked work', holders: otherHolders, work: 'blocked' },
  { title: 'Scheduled run that obeys', holders: ['schedule'], work: 'obeys' },
  { title: 'Blocked scheduled run', holders: ['schedule'], work: 'blocked' },
] as const satisfies readonly Column[]

/** One result for each column. */
type Results = readonly [string, string, string, string]

const shutdown: Results = ['Stops', 'No limit', 'No limit', 'No limit']
const failure: Results = ['Stops', 'Exits after 15 s', 'Stops after 15 s', 'Exits after 30 s']
const asyncioFailure: Results = ['Stops', 'No limit', 'Stops after 15 s', 'No limit']
const immediateExit: Results = ['Exits', 'Exits', 'Exits', 'Exits']
const unwinding: Results = ['Unwinds', 'Unwinds', 'Unwinds', 'Unwinds']
const earlyReturn = 'No limit, but `close` returns after 15 s'
const inheritedClose: Results = ['Stops', earlyReturn, earlyReturn, earlyReturn]
const awaitedClose: Results = ['Stops after 15 s', earlyReturn, earlyReturn, earlyReturn]

export interface Ending {
  readonly title: string
  /** The first argument of the programs. */
  readonly argument: string
  /** The signal that the test sends. */
  readonly signal?: NodeJS.Signals
}

export interface Row {
  readonly ending: Ending
  readonly clients: readonly Client[]
  readonly results: Results
  /** When the program's error is printed, if it has one. */
  readonly error?: 'At once' | 'At exit'
  /** Whether the exit code is from 1 to 127. A program with an error always fails. */
  readonly fails?: true
}

const normalReturn: Ending = { title: 'The main program returns', argument: 'return' }
const sigterm: Ending = { title: 'SIGTERM, with a handler', argument: 'signal', signal: 'SIGTERM' }
const ctrlC: Ending = { title: 'Ctrl-C', argument: 'signal', signal: 'SIGINT' }
const uncaughtError: Ending = { title: 'An uncaught error closes the client', argument: 'error' }
const taskGroupError: Ending = { title: 'An error leaves a `TaskGroup`', argument: 'task-group-error' }
const unclosedError: Ending = { title: 'An uncaught error leaves the client open', argument: 'unclosed-error' }
const handledError: Ending = {
  title: 'The program prints an error, closes with a limit of 15 s, and exits',
  argument: 'handled-error',
}
const ownExit: Ending = { title: 'The work exits with code 3', argument: 'exit' }
const otherExit: Ending = { title: 'Other work exits with code 3', argument: 'other-exit' }
const ownClose: Ending = { title: 'The work calls `close`, and waits for that call', argument: 'close' }
const installedHandler: Ending = {
  title: 'A signal handler that the work installed closes the client',
  argument: 'installed-handler',
  signal: 'SIGTERM',
}
const triggeredHandler: Ending = {
  title: 'A stray error of the work reaches a handler that closes the client',
  argument: 'triggered-handler',
}
/** Go has no process-wide handler for a panic. */
const strayPanic: Ending = { title: 'A goroutine of the work panics', argument: 'triggered-handler' }

export const rows: readonly Row[] = [
  { ending: normalReturn, clients, results: shutdown },
  { ending: sigterm, clients, results: shutdown },
  { ending: ctrlC, clients, results: shutdown },
  { ending: uncaughtError, clients: ['Python', 'Go'], results: failure, error: 'At once' },
  { ending: uncaughtError, clients: ['asyncio'], results: asyncioFailure, error: 'At once' },
  { ending: uncaughtError, clients: ['Node.js', 'Java'], results: shutdown, error: 'At exit' },
  { ending: taskGroupError, clients: ['asyncio'], results: shutdown, error: 'At exit' },
  { ending: unclosedError, clients: ['Python'], results: failure, error: 'At once' },
  { ending: handledError, clients: ['Node.js', 'Go', 'Java'], results: failure, error: 'At once' },
  { ending: ownExit, clients: ['Node.js', 'Go', 'Java'], results: immediateExit, fails: true },
  { ending: ownExit, clients: ['Python'], results: unwinding },
  { ending: ownExit, clients: ['asyncio'], results: unwinding, fails: true },
  { ending: otherExit, clients: ['Node.js', 'Go'], results: immediateExit, fails: true },
  { ending: otherExit, clients: ['Python', 'Java'], results: failure, fails: true },
  { ending: otherExit, clients: ['asyncio'], results: asyncioFailure, fails: true },
  { ending: ownClose, clients: ['Node.js'], results: awaitedClose },
  { ending: ownClose, clients: ['Python', 'asyncio', 'Go', 'Java'], results: shutdown },
  { ending: installedHandler, clients: ['Node.js', 'Python', 'asyncio'], results: inheritedClose },
  { ending: installedHandler, clients: ['Go', 'Java'], results: shutdown },
  { ending: triggeredHandler, clients: ['Node.js', 'asyncio'], results: inheritedClose, error: 'At once' },
  { ending: triggeredHandler, clients: ['Python', 'Java'], results: shutdown, error: 'At once' },
  { ending: strayPanic, clients: ['Go'], results: immediateExit, error: 'At once' },
]

export interface Cell {
  /** Such as `Go: signal SIGINT, leader, blocked`. */
  readonly title: string
  readonly client: Client
  readonly row: Row
  readonly holder: Holder
  readonly work: KindOfWork
  readonly result: string
}

function cellsOf(client: Client, row: Row): readonly Cell[] {
  const ending = [row.ending.argument, row.ending.signal].join(' ').trim()
  return columns.flatMap(({ holders, work }, index) =>
    holders.map((holder) => {
      const title = `${client}: ${ending}, ${holder}, ${work}`
      return { title, client, row, holder, work, result: row.results[index] ?? '' }
    }),
  )
}

export const cells: readonly Cell[] = clients.flatMap((client) =>
  rows.filter((row) => row.clients.includes(client)).flatMap((row) => cellsOf(client, row)),
)

export function cellNamed(title: string): Cell {
  const cell = cells.find((each) => each.title === title)
  if (cell === undefined) throw new Error(`the table of endings has no cell "${title}"`)
  return cell
}
