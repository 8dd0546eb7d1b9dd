// Runs the tutorial's commands for a secure cluster, which cannot share the plain one of commands.release.test.ts. The
// cluster starts with a single node, because the commands are not retried and would fail during an election.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { whenTestIsGone } from '../../support/processes/end-with-test.ts'
import { freePortRange } from '../../support/processes/process-cluster.ts'
import { pathWithCli } from '../../support/docs/pages.ts'
import { root } from '../../support/checkout.ts'

t.setTimeout(600_000)

t.test('./cluster.sh up --secure serves three commands of the tutorial, and denies the fourth', async (t) => {
  const directory = join(temporaryDirectory(t), 'a cluster')
  const ports = {
    HOLDFAST_HTTP_BASE: String(await freePortRange(2)),
    HOLDFAST_PEER_BASE: String(await freePortRange(2)),
    HOLDFAST_REDIS_BASE: String(await freePortRange(2)),
    HOLDFAST_SENTINEL_BASE: String(await freePortRange(2)),
  }
  const PATH = pathWithCli(temporaryDirectory(t))
  const where = { cwd: root, env: { ...process.env, ...ports, PATH, HOLDFAST_FOLDER: directory } }
  const run = (line: string) => spawnSync('bash', ['-c', line], { ...where, encoding: 'utf8' })
  const wipe = whenTestIsGone('./cluster.sh wipe', where)
  const tutorial = readFileSync(join(root, 'docs/getting-started.md'), 'utf8')
  const lines = /^\$ \.\/cluster.sh up --secure[^`]*/m.exec(tutorial)?.[0] ?? ''
  const script = lines.replaceAll(/^\$ (.*)$/gm, '$1\necho "ended with $?"').replace('.holdfast', '"$HOLDFAST_FOLDER"')
  const { stdout, stderr } = run(script.replace('--secure', '1 --secure --redis'))
  t.same(stdout.match(/(?<=ended with )\d+/g), ['0', '0', '0', '0', '117'], stderr)
  t.match(stdout, /may hold demo\/\n.*holding the lock/s)
  t.match(stderr, /demo.*"payroll".*"demo\/"/, 'the denial names the identity, the lock and the permitted prefix')
  t.match(run('cat "$HOLDFAST_FOLDER/audit.log"').stdout, /"identity":"demo".*"payroll".*"forbidden"/)
  const [redisLine = ''] = /REDISCLI_AUTH=.*/.exec(stdout) ?? []
  t.equal(run(redisLine).stdout, 'OK\n', 'the printed redis-cli command works')
  t.match(run(redisLine.replace(/^.*?(?=redis-cli)/, '')).stdout, /^NOAUTH/)
  t.match(run('./cluster.sh status').stdout, /n\d +leader/)
  t.equal(
    run('./cluster.sh add 2 >/dev/null && . "$HOLDFAST_FOLDER/env" && echo "$HOLDFAST_ENDPOINTS"').stdout,
    `${[1, 2].map((n) => `https://127.0.0.1:${Number(ports.HOLDFAST_HTTP_BASE) + n}`).join()}\n`,
    'the variables follow the members',
  )
  run('./cluster.sh wipe')
  wipe.kill('SIGKILL')
  t.notOk(existsSync(directory))
})
