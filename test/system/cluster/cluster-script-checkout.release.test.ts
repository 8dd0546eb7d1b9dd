// Tests `cluster.sh` with a checkout that does not compile, with the nodes of release 1.3.0's script, and under a caller's lock.
import { execFileSync, spawnSync } from 'node:child_process'
import { appendFileSync, cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../support/checkout.ts'
import { isAlive } from '../../support/processes/command-line.ts'
import { prepareScript, script } from '../../support/processes/cluster-script.ts'

t.setTimeout(600_000)

t.test('down works while the source does not compile, with and without an earlier build', async (t) => {
  const { elsewhere, pids, run, runWith } = await prepareScript(t)
  const checkout = join(elsewhere, 'checkout')
  for (const name of ['cluster.sh', 'src', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json'])
    cpSync(join(root, name), join(checkout, name), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'))
  const program = join(checkout, 'cluster.sh')

  for (const broken of ['src/start.ts', 'src/local/script/nodes.ts']) {
    appendFileSync(join(checkout, broken), 'const = (\n')
    t.match(await run('up', '1'), { code: 0 })
    const pid = Number(pids()[0])
    t.match(await runWith({ program }, 'restart'), { code: 1, err: /the build failed, so no node was restarted/ })
    t.match(await runWith({ program }, 'down'), { code: 0, out: 'n1 is down\n' }, broken)
    t.notOk(isAlive(pid))
  }
})

t.test('the script names the Node.js that it needs, before it runs anything with an older one', async (t) => {
  const { elsewhere, environment } = await prepareScript(t)
  writeFileSync(join(elsewhere, 'node'), '#!/bin/sh\necho v24.11.0\n', { mode: 0o755 })
  const env = { ...environment, PATH: `${elsewhere}:${process.env['PATH']}` }
  for (const verb of ['up', 'status'])
    t.match(spawnSync('bash', [script, verb], { env, encoding: 'utf8' }), {
      status: 1,
      stderr: /^cluster\.sh: Node\.js 26 or later is required, but found v24\.11\.0\n$/,
    })
})

t.test('the nodes that the script of 1.3.0 has started are shown and stopped', async (t) => {
  const { elsewhere, pids, run, runWith, status } = await prepareScript(t)
  const checkout = join(elsewhere, 'checkout')
  const program = join(checkout, 'cluster.sh')
  mkdirSync(join(checkout, 'scripts'), { recursive: true })
  writeFileSync(program, execFileSync('git', ['show', '0b38893c:cluster.sh'], { cwd: root }))
  writeFileSync(join(checkout, 'scripts/setup.mjs'), '')
  symlinkSync(join(root, 'build'), join(checkout, 'build'))
  t.match(await runWith({ program }, 'up', '1'), { code: 0 })
  const pid = Number(pids()[0])
  t.match((await status()).get('n1'), { role: 'leader' })
  t.match(await run('down'), { code: 0, out: 'n1 is down\n' })
  t.notOk(isAlive(pid))
})

t.test("the nodes inherit none of their caller's descriptors, whatever their numbers", async (t) => {
  const { elsewhere, environment } = await prepareScript(t)
  const options = { cwd: elsewhere, env: environment }
  const upUnderLocks = 'exec 3>low 200>high && flock 3 && flock 200 && bash "$0" up 1'
  t.match(spawnSync('bash', ['-c', upUnderLocks, script], options), { status: 0 })
  for (const file of ['low', 'high']) t.match(spawnSync('flock', ['-n', file, 'true'], options), { status: 0 }, file)
})
