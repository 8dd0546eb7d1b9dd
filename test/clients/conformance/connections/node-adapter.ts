// The adapter for the Node.js client in the connection cases and in nginx.ts. Its argument is the client's module.
import { createInterface } from 'node:readline'
import type * as Library from '../../../../src/client/index.ts'
import type { EnvironmentCommand, EnvironmentStart, Line } from '../protocol.ts'

const [module = ''] = process.argv.slice(2)
const { LockClient, isHoldfastError }: typeof Library = await import(module)

let client: Library.LockClient | null = null
const sessions = new Map<string, Promise<Library.LockSession>>()
/** Ends each work by its token, and the latest one of each cell by the cell's name. */
const ends = new Map<number | string, () => void>()

function write(cell: string, fields: object): void {
  console.log(JSON.stringify({ cell, ...fields }))
}

function describe(error: unknown): object {
  return { code: isHoldfastError(error) ? error.code : 'unexpected', message: String(error) }
}

async function hold(
  { cell, busyMs }: Line<EnvironmentStart>,
  { token, signal }: { token: number; signal: AbortSignal },
): Promise<void> {
  const onAbort = (): void => write(cell, { report: 'stopped', token, ...describe(signal.reason) })
  signal.addEventListener('abort', onAbort)
  write(cell, { report: 'started', token })
  if (busyMs !== undefined) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, busyMs)
  await new Promise<void>((resolve) => ends.set(token, resolve).set(cell, resolve))
  signal.removeEventListener('abort', onAbort)
}

async function run(start: Line<EnvironmentStart>): Promise<void> {
  const { cell, recipe, lock, ttlMs, timeoutMs, cron = '', count = 0 } = start
  client ??= new LockClient({ timeoutMs })
  const work = hold.bind(null, start)
  const onError = (error: unknown): void => write(cell, { report: 'error', ...describe(error) })
  if (recipe === 'schedule') {
    client.schedule(lock, cron, work, { ttlMs, catchUpMs: start.catchUpMs ?? 0, onError })
  } else if (recipe === 'partitions') {
    client.partitions(lock, count, work, { ttlMs, onError })
  } else {
    await withLock(client, start, work)
    write(cell, { report: 'settled', code: null })
  }
}

async function withLock(
  connected: Library.LockClient,
  { lock, ttlMs, timeoutMs, session: name }: EnvironmentStart,
  work: Library.Work<void>,
): Promise<void> {
  const waitMs = timeoutMs === undefined ? 60_000 : 1000
  if (name === undefined) return connected.withLock(lock, { ttlMs, waitMs }, work)
  const session = sessions.get(name) ?? connected.session({ ttlMs })
  sessions.set(name, session)
  return (await session).withLock(lock, { waitMs }, work)
}

console.log(JSON.stringify({ recipes: [], features: ['environment', 'sessions'] }))
for await (const text of createInterface({ input: process.stdin })) {
  const line: Line<EnvironmentCommand> = JSON.parse(text)
  if (line.command === 'return') ends.get(line.token ?? line.cell)?.()
  else run(line).catch((error: unknown) => write(line.cell, { report: 'settled', ...describe(error) }))
}
process.exit()
