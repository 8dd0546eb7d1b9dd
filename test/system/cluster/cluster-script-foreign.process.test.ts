// Tests that `cluster.sh` leaves other programs alone while its own nodes are down.
// cluster-script-ownership.release.test.ts has the cases with running nodes.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { isAlive } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { occupy, prepareScript } from '../../support/processes/cluster-script.ts'

/** Creates the directory that release 1.2.0 left after a port conflict. */
async function prepareLeftover(t: Test) {
  const cluster = await prepareScript(t)
  mkdirSync(cluster.folder)
  writeFileSync(join(cluster.folder, 'cluster'), `3 ${cluster.httpBase} ${cluster.peerBase}\n`)
  for (const n of [1, 2, 3]) writeFileSync(join(cluster.folder, `n${n}.lock`), '')
  return cluster
}

t.test('no command calls the program that has the port of a stopped node, and wipe works beside it', async (t) => {
  const { folder, httpBase, run, runWith, status } = await prepareLeftover(t)
  const requests = await occupy(t, httpBase + 1)
  for (const [verb, code] of Object.entries({ 'remove 3': 1, 'add 4': 115, 'backup file': 1 }))
    t.match(await run(...verb.split(' ')), { code, err: /no node of the cluster in .* is running/ }, verb)
  const roles = [...(await status()).values()].map(({ role }) => role)
  t.same(roles, ['down', 'down', 'down'])

  const variables = { HOLDFAST_HTTP_BASE: String(httpBase + 10) }
  t.match(await runWith({ variables }, 'up'), { code: 1, err: /To use other ports, first run \.\/cluster\.sh wipe/ })
  t.match(await runWith({ variables }, 'wipe'), { code: 0 })
  t.notOk(existsSync(folder))
  t.same(requests, [])
})

t.test('with other base ports than the saved ones, down and wipe leave a bootstrapped cluster alone', async (t) => {
  const { folder, httpBase, runWith } = await prepareLeftover(t)
  const bootstrapFile = join(folder, 'n2/founding')
  mkdirSync(join(folder, 'n2'))
  writeFileSync(bootstrapFile, '')
  const variables = { HOLDFAST_HTTP_BASE: String(httpBase + 10) }
  for (const verb of ['up', 'down', 'wipe'])
    t.match(
      await runWith({ variables }, verb),
      { code: 1, err: /second cluster, set HOLDFAST_FOLDER.*without these variables/s },
      verb,
    )
  t.ok(existsSync(bootstrapFile))
})

t.test('a process that has inherited the PID of a node is not signaled', async (t) => {
  const { folder, run } = await prepareLeftover(t)
  const other = spawnForTest('sleep', ['600'], {})
  t.teardown(() => other.kill())
  for (const verb of ['kill 1', 'down', 'wipe']) {
    writeFileSync(join(folder, 'n1.pid'), `${other.pid}\n`)
    t.match(await run(...verb.split(' ')), { code: 0, out: /n1 is down/ }, verb)
  }
  t.ok(isAlive(other.pid ?? -1))
})

t.test('status prints its usual columns while all nodes are down', async (t) => {
  const { run } = await prepareLeftover(t)
  const header = /^NODE +ROLE +TERM +LEADER +COMMIT +APPLIED +LOG +ADDRESS +VERSION +MEMORY\n/
  t.match(await run('status'), { code: 0, out: header, err: /^cluster\.sh: no node .* Run \.\/cluster\.sh up/ })
})
