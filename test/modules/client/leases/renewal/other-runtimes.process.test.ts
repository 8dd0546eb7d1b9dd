// The renewal thread on a Node.js that imitates Bun and Deno. test/clients/runtimes runs the real ones.
import t from 'tap'
import type { Test } from 'tap'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { fromRoot } from '../../../../support/checkout.ts'

const dayS = 86_400

interface Imitation {
  /** The key in `process.versions`. */
  readonly runtime: string
  /** What `process.hrtime` reads when each thread starts. */
  readonly userStartS?: number
  readonly renewalStartS?: number
  /** The source of a function that replaces each read of /proc/uptime. */
  readonly readUptimeFile?: string
}

/** A module that every thread preloads. It also slows the start of the renewal thread. */
function preloadOf({ runtime, userStartS = 0, renewalStartS = 0, readUptimeFile = 'readFileSync' }: Imitation): string {
  return `
    const fs = require('node:fs')
    const os = require('node:os')
    const threads = require('node:worker_threads')
    const { hrtime } = process
    const { uptime } = os
    const { readFileSync } = fs
    const originS = hrtime()[0] - (threads.isMainThread ? ${userStartS} : ${renewalStartS})
    process.versions.${runtime} ??= '1.0.0'
    process.hrtime = () => hrtime([originS, 0])
    os.uptime = () => Math.ceil(uptime())
    fs.readFileSync = (path, options) => (path === '/proc/uptime' ? ${readUptimeFile} : readFileSync)(path, options)
    threads.Worker = class extends threads.Worker {
      constructor(code, options) {
        super(code, { ...options, execArgv: ['--require', __filename] })
      }
    }
    require('node:module').syncBuiltinESMExports()
    if (!threads.isMainThread) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)`
}

/** Runs the program, and returns the JSON that it prints. */
async function run(t: Test, imitation: Imitation, program: string): Promise<Record<string, unknown>> {
  const imports = `
    import { systemClock } from '${fromRoot('src/client/runtime/clock.ts')}'
    import { workerLeaseManager } from '${fromRoot('src/client/leases/renewal/renewal-thread.ts')}'`
  const directory = t.testdir({ 'preload.cjs': preloadOf(imitation), 'main.mjs': imports + program })
  const args = ['--require', join(directory, 'preload.cjs'), join(directory, 'main.mjs')]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
  t.equal(stderr, '', 'the client gives no warning')
  return JSON.parse(stdout)
}

const server = createServer((request, response) => {
  // Behave like a node that does not support multiplexed connections.
  if (request.url === '/v1/calls') return void response.writeHead(404).end()
  const renewed = [{ session: 's', validForMs: 290_000 }]
  response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ renewed, gone: [] }))
})
await once(server.listen(0, '127.0.0.1'), 'listening')
t.teardown(() => server.close().closeAllConnections())
const { port } = server.address() as AddressInfo

/** Holds a lease that is due, and prints what its renewal or loss means to the user's thread. */
function holder({ isBlocked }: { isBlocked: boolean }): string {
  return `
    const leases = workerLeaseManager({ endpoints: ['http://127.0.0.1:${port}'], followLeader: false })
    const start = systemClock.now()
    const sentAt = { monotonicMs: start.monotonicMs - 150_000, sinceBootMs: start.sinceBootMs - 150_000 }
    let outcome = null
    const lease = leases.hold({
      what: { kind: 'session', session: 's' },
      ttlMs: 300_000,
      sentAt,
      validForMs: 290_000,
      onLost: 'abort',
      lost: () => (outcome = 'lost'),
      renewed: () => (outcome = 'renewed'),
    })
    while (outcome === null) {
      if (${isBlocked}) lease.remainingMs()
      if (${isBlocked}) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
      else await new Promise((resolve) => setTimeout(resolve, 10))
    }
    // Both clocks of the renewal's instant should have advanced equally since the start.
    const { from } = lease.valid()
    const earlyMs = from.sinceBootMs - start.sinceBootMs - (from.monotonicMs - start.monotonicMs)
    console.log(JSON.stringify({ outcome, earlyMs }))
    await leases.close()`
}

const cases = [
  { title: 'in an old process', runtime: 'bun', userStartS: dayS, isBlocked: false },
  { title: 'in an old process with a blocked event loop', runtime: 'deno', userStartS: dayS, isBlocked: true },
  { title: 'by a thread whose clock is ahead', runtime: 'bun', renewalStartS: dayS, isBlocked: false },
]
for (const { title, isBlocked, ...imitation } of cases)
  t.test(`a lease is renewed ${title}, and the slow start of the thread does not shorten it`, async (t) => {
    const { outcome, earlyMs } = await run(t, imitation, holder({ isBlocked }))
    t.equal(outcome, 'renewed')
    // The translation may cost two steps of 10 ms, and this comparison is exact to one more.
    t.ok(Number(earlyMs) > -12 && Number(earlyMs) < 35, `the renewal counts from ${String(earlyMs)} ms earlier`)
  })

/** Prints an instant while `os.uptime` returns 42 ms. */
const readsUptime = `
  import { syncBuiltinESMExports } from 'node:module'
  import os from 'node:os'
  os.uptime = () => 0.042
  syncBuiltinESMExports()
  console.log(JSON.stringify(systemClock.now()))`

t.test('only Node.js takes the time since boot from os.uptime', async (t) => {
  t.equal((await run(t, { runtime: 'node' }, readsUptime))['sinceBootMs'], 42)
  t.not((await run(t, { runtime: 'bun' }, readsUptime))['sinceBootMs'], 42)
})

t.test('the clock keeps running, and notices a suspension, if /proc/uptime can no longer be opened', async (t) => {
  const program = `
    import fs from 'node:fs'
    import { syncBuiltinESMExports } from 'node:module'
    import os from 'node:os'
    const start = systemClock.now()
    fs.readFileSync = () => { throw new Error('EMFILE: too many open files') }
    function afterSuspension(seconds) {
      const { uptime } = os
      const { now } = Date
      os.uptime = () => uptime() + seconds
      // A step of the wall clock makes the clock read the time since boot again.
      Date.now = () => now() + 60_000
      syncBuiltinESMExports()
      const { monotonicMs, sinceBootMs } = systemClock.now()
      return sinceBootMs - start.sinceBootMs - (monotonicMs - start.monotonicMs)
    }
    console.log(JSON.stringify({ awakeMs: afterSuspension(0), suspendedMs: afterSuspension(3600) }))`
  const { awakeMs, suspendedMs } = await run(t, { runtime: 'deno' }, program)
  t.ok(Math.abs(Number(awakeMs)) < 12, `${String(awakeMs)} ms without a suspension`)
  t.ok(Number(suspendedMs) > 3_598_000, `${String(suspendedMs)} ms after an hour`)
})

const failsWith = (code: string): string => `() => { throw Object.assign(new Error('${code}'), { code: '${code}' }) }`

const printsUptimeStep = `
  import { uptimeStepMs } from '${fromRoot('src/client/runtime/clock.ts')}'
  console.log(JSON.stringify({ uptimeStepMs }))`

const unusableUptimeFiles = {
  'masked with /dev/null': `() => ''`,
  'replaced by a constant': `() => '0.01 0.01'`,
  unreadable: failsWith('EACCES'),
}
for (const [what, readUptimeFile] of Object.entries(unusableUptimeFiles))
  t.test(`a lease is renewed with whole seconds since boot if /proc/uptime is ${what}`, async (t) => {
    const imitation = { runtime: 'bun', userStartS: dayS, readUptimeFile }
    t.same(await run(t, imitation, printsUptimeStep), { uptimeStepMs: 1000 })
    t.equal((await run(t, imitation, holder({ isBlocked: true })))['outcome'], 'renewed')
  })

t.test('a thread that starts without a free file descriptor chooses the same clock as the others', async (t) => {
  const imitation = { runtime: 'bun', readUptimeFile: failsWith('EMFILE') }
  t.same(await run(t, imitation, printsUptimeStep), { uptimeStepMs: 10 })
})

/** Stand-ins for each runtime's way to call the C library. */
const foreignFunctions = {
  bun: `process.getBuiltinModule = (name) => (name === 'bun:ffi' ? { dlopen } : undefined)`,
  deno: 'globalThis.Deno = { dlopen }',
}
for (const [runtime, standIn] of Object.entries(foreignFunctions))
  t.test(`PID 1 of a container ends itself through the C library on ${runtime}`, async (t) => {
    const program = `
      import { endProcess } from '${fromRoot('src/client/leases/renewal/process-bindings.ts')}'
      function dlopen(library) {
        const _exit = (code) => {
          console.log(JSON.stringify({ library, code }))
          process.exit()
        }
        return { symbols: { _exit } }
      }
      ${standIn}
      Object.defineProperty(process, 'pid', { value: 1 })
      // The real PID 1 must get no signal.
      process.kill = () => {}
      endProcess()`
    t.same(await run(t, { runtime }, program), { library: 'libc.so.6', code: 137 })
  })
