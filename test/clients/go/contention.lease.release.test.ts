// Lets a Go program, installed as the guide says, contend with Node.js and Python over TLS while leaders are killed.
import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { interpreter, pythonEnvironment } from '../../support/toolchains/python.ts'
import { built, root } from '../../support/checkout.ts'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { startSecureCluster } from '../../support/tls/secure-cluster.ts'
import { buildProject } from '../../support/toolchains/go.ts'

t.setTimeout(900_000)

const nodeProgram = `
import { appendFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { LockClient } from '${pathToFileURL(built('src/client/index.js')).href}'
const client = new LockClient()
for (;;)
  await client.withLock('billing/ledger', async ({ token }) => {
    appendFileSync(process.env.LEDGER, 'enter Node.js ' + token + '\\n')
    await setTimeout(20)
    appendFileSync(process.env.LEDGER, 'exit Node.js ' + token + '\\n')
  })`

const pythonProgram = `
import holdfast, os, time
client, ledger = holdfast.Client(), open(os.environ["LEDGER"], "ab", buffering=0)
while True:
    with client.lock("billing/ledger") as lock:
        ledger.write(b"enter Python %d\\n" % lock.token)
        time.sleep(0.02)
        ledger.write(b"exit Python %d\\n" % lock.token)`

t.test('no critical sections overlap through five leader kills', { timeout: 900_000 }, async (t) => {
  const commands = {
    Go: [await buildProject(t, readFileSync(join(root, 'test/clients/go/contender/main.go'), 'utf8'))],
    'Node.js': [process.execPath, '--input-type=module', '--eval', nodeProgram],
    Python: [interpreter, '-c', pythonProgram],
  }
  const cluster = await startSecureCluster(t, 3)
  const LEDGER = cluster.file('ledger')
  writeFileSync(LEDGER, '')
  const env = { ...process.env, ...pythonEnvironment, ...cluster.env, LEDGER, GORACE: 'halt_on_error=1' }
  const programs = Object.values(commands).map(
    ([program = '', ...args]) => new RunningProcess(spawnForTest(program, args, { env })),
  )
  const stop = () => programs.forEach((program) => program.signal('SIGKILL'))
  t.teardown(() => {
    stop()
    if (!t.passing()) console.error(programs.map(({ err }) => err).join('\n'))
  })
  const lines = () => readFileSync(LEDGER, 'utf8').split('\n').slice(0, -1)
  const allProgress = async () => {
    const before = lines().length
    for (const name of Object.keys(commands))
      await until(
        `${name} makes progress`,
        async () =>
          lines()
            .slice(before)
            .filter((line) => line.startsWith(`exit ${name}`)).length >= 10,
        100,
      )
  }

  await allProgress()
  for (let kills = 0; kills < 5; kills++) {
    const leader = await cluster.leader()
    await leader.kill()
    await allProgress()
    await cluster.start(leader)
  }
  const ledger = lines()
  stop()
  const entries = ledger.filter((line) => line.startsWith('enter'))
  const serial = entries.flatMap((line) => [line, line.replace('enter', 'exit')])
  t.same(ledger, serial.slice(0, ledger.length), `each of ${entries.length} sections ends before the next begins`)
  const tokens = entries.map((line) => Number(line.split(' ')[2]))
  t.same(
    tokens,
    [...new Set(tokens)].toSorted((a, b) => a - b),
    'the tokens increase',
  )
})
