// Checks the recipes for jobs in the manual: their attempts, and the crontab lines, which run as cron would run them.
import t from 'tap'
import type { Test } from 'tap'
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { gunzipSync, gzipSync } from 'node:zlib'
import { isDateOrTime } from '../../../src/base/run-names.ts'
import { retryDefaultMs } from '../../../src/client/settings/lock-options.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { Table } from '../../modules/lockfsm/table.ts'
import { read } from '../../support/sources.ts'
import { deploymentGuide, pathWithCli, productionGuide } from '../../support/docs/pages.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { environmentFor } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const jobsGuide = 'docs/guides/jobs.md'
const crontabGuide = 'docs/guides/crontab.md'

t.test('every nightly schedule has eight attempts, the last of which starts after half an hour', async (t) => {
  const pages = [jobsGuide, deploymentGuide, productionGuide, 'docs/guides/java.md', 'docs/guides/nestjs.md']
  for (const file of [...pages, 'examples/nightly-job/scheduler.js']) {
    const text = read(file).replaceAll(/^\|.*/gm, '')
    const schedules = text.match(/['"]30 2 \* \* \*['"]/g) ?? []
    t.equal(text.match(/max.?attempts\W+8\b/gi)?.length, schedules.length, file)
  }
  const table = new Table()
  const starts = Array.from({ length: 8 }, () => {
    const startedAt = table.state.time
    table.fail(table.hold({ once: 'tonight', maxAttempts: 8, retryMs: retryDefaultMs }).token)
    table.at(nextDeadline(table.state) ?? startedAt)
    return startedAt / 1000
  })
  t.same(starts, [0, 15, 45, 105, 225, 465, 945, 1905])
})

/** Returns the commands of the crontab lines in a text, for a fixed date and with their files in `directory`. */
function crontabCommands(text: string, directory: string): readonly string[] {
  return (text.match(/(?<=\* \* \*  )holdfast .*/g) ?? []).map((line) =>
    line
      .replaceAll('\\%', '%')
      .replace('$(date', '$(date -d 2026-12-24T03:05:00')
      .replaceAll(/\/usr\/local\/bin|\/etc\/holdfast|\/backups/g, directory),
  )
}

/** Runs the page's crontab lines with a script twice, as two machines would. Returns what their scripts have seen. */
async function runCrontab(t: Test, page: string, { needsKey }: { needsKey: boolean }): Promise<readonly string[]> {
  const identities = { dumps: { hold: ['dump', 'database'] } }
  await using cluster = await TestCluster.start({ nodes: 1, ...(needsKey && { identities }) })
  const directory = temporaryDirectory(t)
  const log = join(directory, 'log')
  const keyFile = join(directory, 'dumps.key')
  if (needsKey) writeFileSync(keyFile, cluster.keyOf('dumps'))
  const script = '#!/bin/sh\necho "${0##*/} $HOLDFAST_LOCK ${HOLDFAST_ONCE:--} ${HOLDFAST_ATTEMPT:--}" >>"$LOG"\n'
  for (const name of ['backup', 'sync', 'dump', 'vacuum'])
    writeFileSync(join(directory, `${name}.sh`), script, { mode: 0o755 })
  const env = {
    ...environmentFor(cluster.endpoints.join()),
    ...(needsKey && { HOLDFAST_KEY_FILE: keyFile }),
    PATH: pathWithCli(directory),
    LOG: log,
  }
  for (const command of crontabCommands(read(page), directory).filter((line) => /\.sh\b/.test(line))) {
    await Promise.all([1, 2].map(() => promisify(execFile)('sh', ['-c', command], { env: { ...env, TZ: 'UTC' } })))
  }
  return readFileSync(log, 'utf8').trim().split('\n')
}

t.test('each crontab line of the guide executes its task once, under a dated name', async (t) => {
  t.same(await runCrontab(t, crontabGuide, { needsKey: false }), [
    'backup.sh backup 2026-12-24 1',
    'sync.sh sync 2026-12-24T03:05Z 1',
    'dump.sh database - -',
    'vacuum.sh database - -',
  ])
  t.ok(isDateOrTime('2026-12-24T03:05Z'))
})

t.test('the nested command of the reference gets its run and works with an access key', async (t) => {
  t.same(await runCrontab(t, 'docs/reference/run.md', { needsKey: true }), ['dump.sh database 2026-12-24 1'])
})

/** Prepares the line with a pipe, with an earlier backup, and a `pg_dump` that executes `script`. */
async function prepareBackup(t: Test, script: string) {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const directory = temporaryDirectory(t)
  const env = { ...environmentFor(cluster.endpoints.join()), PATH: pathWithCli(directory), TZ: 'UTC' }
  const file = join(directory, 'shop.sql.gz')
  writeFileSync(file, gzipSync('yesterday'))
  writeFileSync(join(directory, 'bin/pg_dump'), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const printed = printedCode({ page: crontabGuide, heading: 'Pipes and redirections', language: 'text' })
  const [command = ''] = crontabCommands(printed, directory)
  return {
    command,
    runOnMachine: (line: string) => promisify(execFile)('sh', ['-c', line], { env, cwd: directory }),
    backup: () => gunzipSync(readFileSync(file)).toString(),
    runs: () => cluster.client().runs('archive'),
  }
}

t.test('with a pipe and a redirection, one machine writes the backup, and the others leave it alone', async (t) => {
  const { command, runOnMachine, backup } = await prepareBackup(t, 'printf "$1 " >>dumps; cat dumps')
  await Promise.all([1, 2, 3].map(() => runOnMachine(command)))
  t.equal(backup(), 'shop ')
  await runOnMachine(command)
  t.equal(backup(), 'shop ', 'so does a machine that is late')
  await runOnMachine(command.replace(/bash -c 'set -o pipefail; (.*)'$/, '$1'))
  t.equal(backup(), '', 'without `bash -c`, that machine empties the backup')
})

t.test('a dump that fails in the pipe keeps the previous backup, and does not complete the run', async (t) => {
  const { command, runOnMachine, backup, runs } = await prepareBackup(t, 'echo half; exit 3')
  await t.rejects(runOnMachine(command), { code: 3 })
  t.equal(backup(), 'yesterday')
  t.match(await runs(), [{ state: 'failed' }])
})

t.test('the reference says correctly which names are dated', async (t) => {
  const rows = [...read('docs/reference/jobs.md').matchAll(/^\| (`20.*?) \|.*\| (Yes|No)\b/gm)]
  t.ok(rows.length > 0)
  for (const [, names = '', answer] of rows)
    for (const name of names.replaceAll('`', '').split(', ')) t.equal(isDateOrTime(name), answer === 'Yes', name)
})
