// Tests the hunt with small scripts as searches, and that the commands that it prints repeat the same case.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fromRoot, root } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { hunt } from './hunt.ts'
import type { Search } from './hunt.ts'
import { propertySearch } from './properties.ts'
import { simulatorSearch } from './searches.ts'
import { runTurn } from './turn.ts'
import type { Turn } from './turn.ts'

const hourMs = 3_600_000
const forever = 'setInterval(() => {}, 1000)'
const never = new AbortController().signal

function script(code: string, more: Partial<Turn> = {}): Turn {
  return { args: ['-e', code], hangMs: hourMs, repeat: (position) => `repeat ${position}`, ...more }
}

function search(name: string, next: Search['next'], more: Partial<Search> = {}): Search {
  return { name, unit: 'cases', next, ...more }
}

async function outputOf(searches: readonly Search[], { ms = hourMs, jobs = 1, signal = never }) {
  const lines: string[] = []
  let seed = 0
  const failed = await hunt(searches, { ms, jobs, signal, print: (line) => lines.push(line), drawSeed: () => ++seed })
  return { failed, output: lines.join('\n') }
}

t.test('a failure, a crash and a hang are each reported with the command of their own case', async (t) => {
  const passLine = /^pass$/
  for (const [turn, reason, passed] of [
    [script(`console.log('pass\\npass\\nS1\\npass'); ${forever}`, { passLine }), 'S1', 2],
    [script("console.log('pass'); process.exitCode = 3", { passLine }), 'the process ended with code 3', 1],
    [script("process.kill(process.pid, 'SIGKILL')"), 'the process ended with SIGKILL', 0],
    [script('for (;;);', { hangMs: 50 }), 'no result within 0.05 s', 0],
  ] as const) {
    const { failure, ...counts } = await runTurn(turn, hourMs, never)
    t.same([failure?.reason, failure?.repeat, counts], [reason, `repeat ${passed}`, { passed, isCutOff: false }])
  }
})

t.test('a series ends after its slice, with the case that is in progress', async (t) => {
  const turn = script(`console.log('pass'); ${forever}`, { passLine: /^pass$/ })
  t.same(await runTurn(turn, 0, never), { passed: 1, failure: null, isCutOff: false })
})

t.test('the end of a hunt kills all processes of a turn and removes its files, but hides no failure', async (t) => {
  const note = join(t.testdir(), 'note')
  const stop = new AbortController()
  process.once('SIGUSR2', () => stop.abort())
  // The turn ends only when the grandchild has closed its output, too.
  const code = `child_process.spawn('sleep', ['1000'], { stdio: 'inherit' })
    fs.writeFileSync(${JSON.stringify(note)}, os.tmpdir())
    console.log('not ok'); process.kill(process.ppid, 'SIGUSR2')`
  const { failure, isCutOff } = await runTurn(script(code, { failureLine: /^not ok/ }), hourMs, stop.signal)
  t.same([failure?.reason, isCutOff], ['not ok', false])
  t.equal(existsSync(readFileSync(note, 'utf8')), false)
})

t.test('a hunt goes on after a failure, gives each turn a new seed, and starts with what runs alone', async (t) => {
  const stop = new AbortController()
  const last = (): Turn => (setImmediate(() => stop.abort()), script(forever))
  const { failed, output } = await outputOf(
    [
      search('failing', (seed) => script('process.exit(1)', { repeat: () => `seed ${seed}` })),
      search('passing', () => script('')),
      search('last', last),
      search('alone', () => script(''), { isAlone: true, omissions: () => ['a part was left out'] }),
    ],
    stop,
  )
  t.equal(failed, 1)
  t.match(output, /^failing +cases +0 +1 +0 .*\npassing +cases +1 +0 +0 .*\nlast +cases +0 +0 +1 .*\nalone +cases +1 /m)
  t.match(output, /^alone: a part was left out\nnot ok failing: .* code 1\n {2}seed 2\n2 passed, 1 failed$/m)
})

t.test('the time limit cuts off all jobs, and the summary says which searches have no result', async (t) => {
  const endless = (name: string, more = {}) => search(name, () => script(forever), more)
  const searches = [endless('a', { obstacle: 'x is missing' }), endless('b'), endless('c'), endless('d')]
  const { output } = await outputOf(searches, { ms: 50, jobs: 2 })
  t.same(output.split('\n').slice(5), [
    'a: not run, because x is missing',
    'b: no result, because the hunt ended first',
    'c: no result, because the hunt ended first',
    'd: not reached, because the hunt ended first',
    '0 passed, 0 failed',
  ])
})

t.test('the printed command repeats the failure of a property, with the same value', async (t) => {
  const turn = propertySearch(['test/search/hunt/failing-property.ts']).next(12345, 0)
  const { failure } = await runTurn(turn, 0, never)
  t.match(failure?.reason, /^not ok 1 - drew \d+$/)
  const { status, stdout } = spawnSync('sh', ['-c', `${failure?.repeat}`], { cwd: root, encoding: 'utf8' })
  t.equal(status, 1)
  t.equal(/not ok .*/.exec(stdout)?.[0], failure?.reason)
})

t.test('the printed command repeats a later seed of the simulator, with the same trace', async (t) => {
  // The second seed of the series counts as a failure, whose reason is the line with its trace.
  const turn = { ...simulatorSearch('calls', ['--calls']).next(46, 0), passLine: /^seed 46: / }
  const { failure } = await runTurn(turn, hourMs, never)
  t.equal(failure?.repeat, 'npm run sim -- --calls --seed 47')
  // npm would first compile, beside other tests.
  const args = [fromRoot('test/search/sim/main.ts'), ...`${failure?.repeat} --quiet`.split(' ').slice(4)]
  t.equal(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout, `${failure?.reason}\n`)
})

t.test('Ctrl-C ends the command with its summary and the exit code 130', async (t) => {
  const args = [fromRoot('test/search/hunt/main.ts'), '--only', 'sim', 'chaos', '--minutes', '3', '--jobs', '1']
  const child = spawnForTest(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  child.stdout.on('data', (chunk: Buffer) => (output += String(chunk))).once('data', () => child.kill('SIGINT'))
  t.same(await once(child, 'close'), [130, null])
  t.match(output, /^chaos: not run, because it needs a hunt of at least 4 minutes\n\d+ passed, 0 failed$/m)
})
