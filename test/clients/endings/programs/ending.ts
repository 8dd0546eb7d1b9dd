// The Node.js program of the table of endings. ../README.md describes its arguments, files and events.
import { appendFileSync, existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { LockClient } from 'holdfast/client'
import type { LockSession } from 'holdfast/client'

const [ending, holder, kindOfWork, name = ''] = process.argv.slice(2)
const failure = new Error(process.env['FAILURE'])
const client = new LockClient({ ttlMs: 10_000 })
const session = holder === 'session' ? await client.session() : null
const innermost = session ?? client
const stopped = Promise.withResolvers<void>()

function record(event: string): void {
  appendFileSync('events', `${event}\n`)
}

async function waitFor(file: string, signal?: AbortSignal): Promise<void> {
  while (!existsSync(file) && signal?.aborted !== true) await sleep(50)
}

async function close(closable: LockClient | LockSession, options = {}): Promise<void> {
  const { unconfirmed } = await closable.close(options)
  record(unconfirmed.length === 0 ? 'closed' : 'incomplete')
}

async function closeAndExit(code: number): Promise<void> {
  await close(innermost)
  await innermost.closed
  record('closed')
  process.exit(code)
}

async function work({ signal }: { signal: AbortSignal }): Promise<void> {
  if (ending === 'installed-handler') process.on('SIGTERM', () => void closeAndExit(0))
  record('started')
  await waitFor('end')
  if (ending === 'exit') process.exit(3)
  if (ending === 'triggered-handler') void Promise.reject(failure)
  if (ending === 'close') {
    await close(innermost)
    stopped.resolve()
  }
  if (kindOfWork === 'obeys') {
    await waitFor('unblock', signal)
    if (signal.aborted) record('stopping')
  }
  await waitFor('unblock')
  record('returned')
}

function start(): void {
  if (holder === 'leader') void client.lead(name, work)
  else if (holder === 'member') void client.runInSession({ member: name }, work)
  else if (holder === 'schedule') client.schedule(name, '@every 1h', work, { catchUpMs: 3_600_000 })
  else if (holder === 'partitions') client.partitions(name, 1, work)
  else if (session !== null) session.withLock(name, work).catch(console.error)
  else client.withLock(name, work).catch(console.error)
}

async function serve(): Promise<void> {
  start()
  await waitFor('end')
  if (ending === 'return') return
  if (ending === 'error' || ending === 'handled-error') throw failure
  if (ending === 'other-exit') await client.withLock(`other-${process.pid}`, () => process.exit(3))
  await stopped.promise
}

if (ending === 'signal') for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stopped.resolve())
if (ending === 'triggered-handler') {
  process.on('unhandledRejection', (error) => {
    console.error(error)
    void closeAndExit(1)
  })
}

try {
  await serve()
} catch (error) {
  if (ending !== 'handled-error') throw error
  console.error(error)
  await close(client, { timeoutMs: 15_000 })
  process.exit(1)
} finally {
  if (session !== null) await close(session)
  await close(client)
}
