// Tests `holdfast schedule` and `holdfast work` with real commands. test/system/released/workers.lease.release.test.ts has the faults
// and the mixed groups.
import t from 'tap'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TestCluster } from '../../../src/testing/index.ts'
import { deathOf, environmentFor, holdfast, start } from '../../support/processes/command-line.ts'
import { until } from '../../support/processes/process-cluster.ts'

const cluster = await TestCluster.start({ nodes: 1 })
const directory = mkdtempSync(join(tmpdir(), 'holdfast-workers-'))
t.teardown(() => cluster.stop().then(() => rmSync(directory, { recursive: true })))
const here = environmentFor(...cluster.endpoints)

t.test(
  'a partition moves only after its command has cleaned up, and no process survives a killed worker',
  async (t) => {
    const log = join(directory, 'log')
    const gate = join(directory, 'gate')
    const script = `trap 'echo stopping; until [ -e ${gate} ]; do sleep 0.05; done; echo "end $HOLDFAST_PARTITION" >>${log}; exit' TERM
    trap 'echo reloaded' USR1
    sleep 600 & echo "begin $HOLDFAST_PARTITION" >>${log}; echo "child $!"; while :; do wait; done`
    const args = ['work', 'orders', '--names', 'eu, us', '--ttl', '5m', '--grace', '2m', '--', 'sh', '-c', script]
    const first = start(t, args, here)
    await first.waitForOutput(/child.*child/s)
    const second = start(t, args, here)
    await first.waitForOutput('stopping')
    writeFileSync(gate, '')
    await second.waitForOutput('child')
    t.match(readFileSync(log, 'utf8'), /^begin \w+\nbegin \w+\nend (\w+)\nbegin \1\n$/)
    t.match(first.err, /partition (\w+): stopped, because orders\/partitions\/\1 moves to another worker/)

    second.signal('SIGINT')
    t.match(await second.ended, { signal: 'SIGINT', out: /stopping/, err: /because holdfast is shutting down/ })
    await first.waitForOutput(/(child.*){3}/s)
    first.signal('SIGUSR1')
    await first.waitForOutput(/reloaded.*reloaded/s)
    first.signal('SIGKILL')
    await deathOf([...first.out.matchAll(/child (\d+)/g)].map(([, pid]) => Number(pid)))
  },
)

t.test(
  'a scheduled run is retried after a failure, passes on at a shutdown, and ends a schedule without further runs',
  async (t) => {
    const run = new Date(Date.now() - 60_000).toISOString().replace(/\.\d+/, '')
    const args = (script: string) => [
      'schedule',
      'report',
      run,
      '--catch-up',
      '1h',
      '--retry-delay',
      '0',
      '--drain',
      '0',
      '--',
      'sh',
      '-c',
      script,
    ]
    const first = start(
      t,
      args('[ $HOLDFAST_ATTEMPT = 2 ] || exit 7; trap "exit 0" TERM; echo begun; sleep 600 & wait'),
      here,
    )
    await first.waitForOutput('begun')
    const second = start(t, args('echo "$HOLDFAST_ONCE $HOLDFAST_ATTEMPT"'), here)
    await until('the second has started', async () => second.err.includes('scheduled report'))
    first.signal('SIGTERM')
    t.match(await first.ended, { signal: 'SIGTERM', err: /attempt 1: exit code 7\n/ })
    t.match(await second.ended, { code: 0, out: `${run} 2\n`, err: /attempt 2: done\n$/ })
    t.match((await holdfast(t, ['runs', 'report', '--failures'], here)).out, /not counted.* stopped by SIGTERM\n/)
  },
)

t.test('SIGHUP stops a worker, but with --forward-reload it reloads a server behind a wrapper', async (t) => {
  const server = `trap 'echo server reloaded' HUP; echo begun; while :; do sleep 600 & wait; done`
  const wrapper = ['sh', '-c', 'trap : HUP; sh -c "$0" & while :; do wait; done', server]
  const plain = start(t, ['work', 'plain', '-n', '1', '--', ...wrapper], here)
  const forwarding = start(t, ['work', 'forwarding', '-n', '1', '--forward-reload', '--', ...wrapper], here)
  for (const worker of [plain, forwarding]) {
    await worker.waitForOutput('begun')
    worker.signal('SIGHUP')
  }
  t.match(await plain.ended, { signal: 'SIGHUP', out: 'begun\n' })
  await forwarding.waitForOutput('server reloaded')
  forwarding.signal('SIGTERM')
  t.match(await forwarding.ended, { signal: 'SIGTERM' })
})

t.test('a shutdown that uses the only attempt names the run and the signal', async (t) => {
  const options = ['--catch-up', '48h', '--max-attempts', '1', '--drain', '0']
  const only = start(
    t,
    ['schedule', 'mail', '@daily', ...options, '--', 'sh', '-c', 'echo begun; exec sleep 600'],
    here,
  )
  await only.waitForOutput('begun')
  only.signal('SIGINT')
  t.match(await only.ended, { signal: 'SIGINT', err: /holdfast: run \S+, attempt 1: stopped by SIGINT\n$/ })
})

t.test('a scheduler prints its zone, its next three times and its warnings when it starts', async (t) => {
  const env = { ...here, TZ: 'Asia/Tokyo' }
  const implicit = start(t, ['schedule', 'implicit', '0 9 * * MON', '--', 'true'], here)
  await implicit.waitForError('next runs')
  t.match(implicit.err, /time zone UTC:( Mon \w+ \d+ \d+ 09:00:00[,\n]){3}/s)
  const explicit = start(t, ['schedule', 'explicit', '0 9 1 * MON', '--time-zone', 'CET', '--json', '--', 'true'], env)
  await explicit.waitForError('next runs in the time zone CET')
  t.match(explicit.err, /^{"remark":"warning: .* runs on days that match either day field/)
})

for (const variable of ['CRON_TZ', 'TZ'])
  t.test(`with ${variable}, a cron expression needs --time-zone, but an interval does not`, async (t) => {
    const env = { ...here, [variable]: 'Europe/Berlin' }
    const schedule = (name: string, ...args: string[]) =>
      start(t, ['schedule', `${variable}/${name}`, ...args, '--', 'true'], env)
    t.match(await schedule('zoneless', '30 2 * * *').ended, {
      code: 112,
      err: new RegExp(` ${variable}=Europe/Berlin.*--time-zone`),
    })
    await t.resolves(
      schedule('zoned', '30 2 * * *', '--time-zone', 'UTC').waitForError('next runs in the time zone UTC'),
    )
    await t.resolves(schedule('interval', '@every 7d').waitForError('next runs'))
  })

t.test('a repeated --names adds to the list, and a single name that looks like a list causes a warning', async (t) => {
  const command = ['--', 'sh', '-c', 'echo "$HOLDFAST_PARTITION"; exec sleep 600']
  const twice = start(t, ['work', 'twice', '--names', '0-5,b', '--names', 'b,c', ...command], here)
  await twice.waitForOutput(/(.+\n){3}/)
  t.same(twice.out.trim().split('\n').toSorted(), ['0-5', 'b', 'c'])
  t.notMatch(twice.err, /warning/)
  for (const name of ['0-11', 'eu us']) {
    const worker = start(t, ['work', name, '--names', name, ...command], here)
    await worker.waitForError('joining')
    t.match(worker.err, new RegExp(`"${name}" is a single partition`))
  }
})

t.test('bad input fails at once, with a message that names it', async (t) => {
  const cases = [
    [['schedule', 'x', '0', '2', '*', '*', '*', '--', 'true'], 112, /cron expression in quotes/],
    [
      ['schedule', 'x', '@daily', '--time-zone', 'Berlin', '--', 'true'],
      112,
      /--time-zone: must be the name of a time/,
    ],
    [['work', 'x', '--', 'true'], 112, /-n COUNT or --names/],
    [['work', 'x', '--names', 'eu,', 'us', '--', 'true'], 112, /no other argument, before --.*--names eu,us/],
    [['work', 'x', '12', '--', 'true'], 112, /-n COUNT or --names/],
    [['schedule', 'x', '0 2 * *', '--', 'true'], 112, /required\. Nothing was started/],
    [['work', 'x', '-n', '2', '--', 'no-such-program'], 127, /command not found/],
  ] as const
  for (const [args, code, err] of cases) t.match(await holdfast(t, args, here), { code, err })
})
