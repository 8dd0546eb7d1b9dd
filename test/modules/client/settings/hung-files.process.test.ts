// Tests a client whose credential files can no longer be read. Opening a pipe without a writer hangs, like a lost mount.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Reloader } from '../../../../src/client/settings/reloader.ts'
import { built } from '../../../support/checkout.ts'
import { startGuarded } from '../../../support/http/guarded.ts'
import { listen } from '../../../support/http/raw-connection.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { authority, certificate, tlsPort, writeCredentials } from '../../../support/tls/test-certificates.ts'

t.setTimeout(90_000)
t.jobs = 4

// The work blocks its thread. Its maximum hold time ends after the first renewal, which needs a new connection.
const program = `
  import { execFileSync } from 'node:child_process'
  import { writeSync } from 'node:fs'
  const { LockClient } = await import(${JSON.stringify(built('src/client/index.js'))})
  const [, file] = process.argv
  await new LockClient({ onLost: 'kill', followLeader: false }).withLock('job', { maxHoldMs: 6000 }, () => {
    execFileSync('sh', ['-c', 'mkfifo "$0.new" && mv "$0.new" "$0"', file])
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30_000)
    writeSync(2, 'the work has outlived its lock')
    process.kill(process.pid, 'SIGTERM')
  })`

for (const hung of ['HOLDFAST_KEY_FILE', 'HOLDFAST_HEADERS_FILE', 'HOLDFAST_CA_FILE'])
  t.test(`a hung read of ${hung} does not keep a lost lock from killing the process`, async (t) => {
    const directory = t.testdir()
    const ca = await authority()
    const tls = await tlsPort(writeCredentials(t, 'node', await certificate(ca, ['127.0.0.1'])), null)
    const { app, keys } = await startGuarded(t, { ann: { hold: ['*'] } }, { tls })
    const env: NodeJS.ProcessEnv = {
      PATH: process.env['PATH'],
      HOLDFAST_ENDPOINTS: `https://127.0.0.1:${await listen(app)}`,
    }
    const texts = { HOLDFAST_KEY_FILE: keys.ann, HOLDFAST_HEADERS_FILE: 'X-Team: a', HOLDFAST_CA_FILE: ca.certificate }
    for (const [variable, text] of Object.entries(texts)) {
      env[variable] = join(directory, variable)
      writeFileSync(env[variable], text)
    }
    const args = ['--input-type=module', '--eval', program, join(directory, hung)]
    const holder = spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'inherit'] })
    t.teardown(() => holder.kill('SIGKILL'))
    t.same(await once(holder, 'exit'), [null, 'SIGKILL'])
  })

t.test('a hung read is reported, and no other read starts beside it', async (t) => {
  const counts = { reads: 0, reports: 0 }
  const value = {
    readAtMs: -Infinity,
    reload: () => new Promise<void>(() => counts.reads++),
    reportHungRead: () => void counts.reports++,
  }
  const reloader = new Reloader()
  const request = () => new Promise((proceed) => reloader.whenCurrent([{ ...value }], 0, proceed))
  t.same(await Promise.all([request(), request()]), [false, false])
  await until('the read is reported', async () => counts.reports > 0)
  t.equal(await request(), false)
  t.same(counts, { reads: 1, reports: 1 })
})
