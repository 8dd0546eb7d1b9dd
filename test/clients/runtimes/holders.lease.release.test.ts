// Holds locks from both tarballs on Bun and Deno, in processes that are older than their TTL when they take the first one.
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import t from 'tap'
import type { Test } from 'tap'
import { clientTarball, fullTarball } from '../../support/projects.ts'
import { startTlsCluster } from '../../support/tls/tls-cluster.ts'
import { root } from '../../support/checkout.ts'
import { isAlive } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { LossyProxy } from '../../support/proxies/lossy-proxy.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { runtimes } from './runtimes.ts'

t.setTimeout(900_000)
/** The tests wait most of the time, so several run at once. */
const jobs = 8
const timeout = 300_000

/** What holder.mjs does. */
interface Plan {
  readonly module?: 'holdfast/client' | 'holdfast-client'
  readonly ttlMs?: number
  readonly onLost?: 'exit' | 'kill'
  readonly inSession?: true
  /** The client runs in a worker thread of the application. */
  readonly inWorker?: true
  /** The event loop is blocked while the lock is held, from before the renewal thread has started. */
  readonly blocks?: true
  /** The renewal thread ends after one TTL, and has to be replaced. */
  readonly endsThread?: true
}

/** The shortest TTL with the widest margins: the kill is 100 ms before the deadline. */
const widestMarginTtlMs = 20_000
const kept = { isHeld: true, isWithinTtl: true, isListed: true }

const inContainer = ['unshare', '--map-root-user', '--pid', '--fork', '--mount-proc', '--kill-child']
const mountProc = 'mount -t proc -o subset=pid proc /proc && exec "$@"'
const withoutUptimeFile = [...inContainer, 'sh', '-c', mountProc, 'sh']
const canUnshare = spawnSync('env', [...withoutUptimeFile, 'true']).status === 0
const skip = canUnshare ? false : 'this system has no user namespaces'

const project = temporaryDirectory(t)
writeFileSync(join(project, 'package.json'), '{}')
for (const program of ['holder.mjs', 'stalled-work.mjs'])
  cpSync(join(root, 'test/clients/runtimes', program), join(project, program))
for (const [name, tarball] of Object.entries({ holdfast: fullTarball, 'holdfast-client': clientTarball })) {
  const directory = join(project, 'node_modules', name)
  mkdirSync(directory, { recursive: true })
  execFileSync('tar', ['--extract', '--strip-components=1', '--file', tarball, '--directory', directory])
}
// The client of the full package has this one dependency.
cpSync(join(root, 'node_modules/croner'), join(project, 'node_modules/croner'), { recursive: true })
const node = (await ProcessCluster.start(t, 1)).node('n1')
let holderCount = 0

/** Resolves when the holder has its lock. */
async function startHolder(t: Test, command: readonly string[], plan: Plan, variables: Record<string, string> = {}) {
  const lock = `lock-${++holderCount}`
  const argument = JSON.stringify({ module: 'holdfast-client', ttlMs: 8000, lock, ...plan })
  const env = { ...process.env, HOLDFAST_ENDPOINTS: node.url, ...variables }
  const child = spawnForTest('env', [...command, 'holder.mjs', argument], { cwd: project, env })
  t.teardown(() => child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const warnings = text(child.stderr)
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  async function nextLine(): Promise<unknown> {
    const { value } = await lines.next()
    if (value === undefined) throw new Error(`the holder has ended: ${await warnings}`)
    return JSON.parse(value)
  }
  await nextLine()
  return { lock, pid: child.pid ?? -1, exited, warnings, nextLine }
}

type Holder = Awaited<ReturnType<typeof startHolder>>

async function assertKept(t: Test, holder: Holder, warnings = /^$/): Promise<void> {
  t.same(await holder.nextLine(), kept)
  t.same(await holder.exited, [0, null], 'the process ends by itself')
  t.match(await holder.warnings, warnings)
}

/** Cuts a blocked holder off from the cluster, and resolves with how it ended. */
async function cutOff(t: Test, command: readonly string[], plan: Plan): Promise<unknown> {
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  const blocked = { ttlMs: widestMarginTtlMs, blocks: true, ...plan } as const
  const holder = await startHolder(t, command, blocked, { HOLDFAST_ENDPOINTS: proxy.url })
  proxy.blackhole()
  tokenIn(await call(lockUrl(node.url, holder.lock, 'acquire'), { body: { waitMs: 200_000 }, timeoutMs: 240_000 }))
  t.equal(isAlive(holder.pid), false, 'the process is dead when the next holder gets the lock')
  return holder.exited
}

function testKeeping(t: Test, name: string, runtime: readonly string[]): void {
  t.test(`${name} keeps a lock over TLS and through a killed leader, with both packages`, { timeout }, async (t) => {
    const { cluster, upstream } = await startTlsCluster(t, 3)
    const variables = {
      HOLDFAST_ENDPOINTS: upstream.ports.map((port) => `https://127.0.0.1:${port}`).join(','),
      HOLDFAST_CA_FILE: upstream.caFile,
    }
    const modules = ['holdfast/client', 'holdfast-client'] as const
    const holders = await Promise.all(modules.map((module) => startHolder(t, runtime, { module }, variables)))
    await (await cluster.leader()).kill()
    for (const holder of holders) await assertKept(t, holder)
  })

  const blockedPlans: Record<string, Plan> = {
    'a lock': { module: 'holdfast/client' },
    'a session': { inSession: true },
    "a lock in the application's worker thread": { inWorker: true },
  }
  for (const [what, plan] of Object.entries(blockedPlans))
    t.test(`${name} keeps ${what} while the event loop is blocked for three TTLs`, { timeout }, async (t) => {
      await assertKept(t, await startHolder(t, runtime, { blocks: true, onLost: 'kill', ...plan }))
    })

  t.test(`${name} keeps a lock with a blocked event loop if /proc/uptime is hidden`, { timeout, skip }, async (t) => {
    await assertKept(t, await startHolder(t, [...withoutUptimeFile, ...runtime], { blocks: true, onLost: 'kill' }))
  })

  t.test(`${name} keeps a lock while its renewal thread is replaced`, { timeout }, async (t) => {
    await assertKept(t, await startHolder(t, runtime, { endsThread: true }), /the thread that renews locks ended/)
  })

  t.test(`on ${name}, the signal of stalled work reads the clock, and the work can close`, { timeout }, async (t) => {
    const env = { ...process.env, HOLDFAST_ENDPOINTS: node.url }
    const command = [...runtime, 'stalled-work.mjs', 'holdfast-client']
    const { stdout } = await promisify(execFile)('env', command, { cwd: project, env })
    const seen = { before: false, thrown: 'lock_lost', combined: true, sleep: 'AbortError' }
    t.same(
      stdout
        .trim()
        .split('\n')
        .map((line): unknown => JSON.parse(line)),
      ['withLock', 'withLocks', 'lead', 'partitions'].map((form) => ({ form, ...seen })),
    )
  })
}

function testCuttingOff(t: Test, name: string, runtime: readonly string[]): void {
  for (const onLost of ['kill', 'exit'] as const)
    t.test(`${name} kills a blocked holder with onLost ${onLost} that is cut off`, { timeout }, async (t) => {
      t.same(await cutOff(t, runtime, { onLost }), [null, 'SIGKILL'])
    })

  t.test(`${name} ends a blocked holder that is cut off as PID 1 of a container`, { timeout, skip }, async (t) => {
    t.same(await cutOff(t, [...inContainer, ...runtime], { onLost: 'kill' }), [137, null])
  })
}

t.test('holders that reach the cluster', async (t) => {
  t.jobs = jobs
  for (const [name, runtime] of Object.entries(runtimes)) testKeeping(t, name, runtime)
})

// A holder has 100 ms to die, so no other test may start its processes and take the CPUs at that moment.
t.test('holders that are cut off', async (t) => {
  t.jobs = jobs
  for (const [name, runtime] of Object.entries(runtimes)) testCuttingOff(t, name, runtime)
})
