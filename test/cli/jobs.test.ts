// Tests `holdfast run --once` with competing processes, and the commands that list and forget runs.
import t from 'tap'
import { TestCluster } from '../../src/testing/index.ts'
import { until } from '../support/processes/process-cluster.ts'
import { holdfast, start, waitersOf } from './command-line.ts'

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints
const here = { HOLDFAST_ENDPOINTS: url }
const once = (script: string, ...more: readonly string[]) => [
  'run',
  '--once',
  'a day',
  ...more,
  '--',
  'sh',
  '-c',
  script,
]

t.test(
  'a command that is stopped uses no attempt and has not completed its run, even if it exits with 0',
  async (t) => {
    const first = start(t, once('trap "exit 0" TERM; echo begun; sleep 600 & wait', 'backup'), here)
    await first.waitForOutput('begun')
    const others = [1, 2].map(() => holdfast(t, once('echo "$HOLDFAST_ONCE $HOLDFAST_ATTEMPT"', 'backup'), here))
    await until('both stand by', async () => (await waitersOf(url, 'backup')) === 2)
    first.signal('SIGTERM')
    const ends = (await Promise.all(others)).map(({ code, out, err }) => `${code} ${out}${err}`)
    t.same(ends.sort(), ['0 ', '0 a day 1\n'])
    t.match(await first.ended, { code: 143, err: /does not count as done/ })
    t.match(
      (await holdfast(t, ['runs', 'backup', '--failures'], here)).out,
      /^a day +1 \(not counted\) .* stopped by SIGTERM/m,
    )
    t.match((await holdfast(t, ['jobs'], here)).out, /^backup +a day +done +1 of 3 /m)
  },
)

t.test(
  'a run that has exhausted its attempts is an error until it is forgotten, also with a minimum hold',
  async (t) => {
    const failing = once('exit 7', '--max-attempts', '1', '--min-hold', '1ms', 'report')
    t.match(await holdfast(t, failing, here), { code: 7 })
    t.match(await holdfast(t, failing, here), {
      code: 117,
      err: /given up after attempt 1.*exit code 7.*holdfast forget-run/,
    })
    t.match(await holdfast(t, ['forget', 'report'], here), { code: 112 })
    t.match(await holdfast(t, ['forget-run', 'report', 'a day'], here), { code: 0 })
    const { out: token } = await holdfast(t, ['acquire', '--once', 'a day', 'report'], here)
    await holdfast(t, ['release', '--failed', '--cause', 'no disk', 'report', token.trim()], here)
    t.match((await holdfast(t, ['runs', 'report'], here)).out, /^a day +failed +1 of 3 .* no disk/m)
  },
)

t.test('if the name of the run is missing because a variable is not set, nothing starts', async (t) => {
  for (const name of [[''], []])
    t.match(await holdfast(t, ['run', '--once', ...name, 'x', '--', 'echo', 'ran'], here), { code: 112, out: /^$/ })
})

t.test('after a failed command, no host starts the run again during its backoff', async (t) => {
  t.match(await holdfast(t, once('exit 1', 'import'), here), { code: 1 })
  t.match(await holdfast(t, once('echo ran', '--wait', '0', 'import'), here), { out: /^$/, err: /in backoff/ })
})
