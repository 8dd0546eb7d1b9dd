// Runs `npm test -- partitions` with its flags, and compares its output with the excerpts in the README.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { fromRoot, root } from '../../../support/checkout.ts'

const readme = readFileSync(join(root, 'README.md'), 'utf8')

/** `flags` is text for a shell, as the manual and a failure print it. */
function partitions(flags: string): { status: number | null; lines: string[]; stderr: string } {
  // tap's own variables would make the command print as a subtest.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^_?TAP/.test(name)))
  const args = ['-c', `exec "$0" "$1" ${flags}`, process.execPath, fromRoot('test/search/sim/partitions/main.ts')]
  const { status, stdout, stderr } = spawnSync('sh', args, { env, encoding: 'utf8' })
  return { status, lines: stdout.split('\n').map((line) => line.trim()), stderr }
}

/** The README's commands, each with its flags and the lines that the README shows of its output. */
const [plain, planted] = Array.from(
  readme.matchAll(/^\$ npm test -- partitions(.*)\n((?: {4}.*\n)+)/gm),
  ([, flags = '', excerpt = '']) => ({ flags, excerpt: excerpt.trim().split(/\n */) }),
)

/** The times and nodes of a schedule change with the code, so the comparison ignores digits. */
function missingFrom(lines: readonly string[], excerpt: readonly string[] = ['no excerpt']): string[] {
  const patternOf = (line: string) => line.replaceAll(/\d+/g, '0')
  return excerpt.filter((line) => !lines.map(patternOf).includes(patternOf(line)))
}

t.test('a short run prints the properties, and does not fail for the situations that it misses', async (t) => {
  const { status, lines } = partitions('--runs 2 --seed 5')
  t.equal(status, 0)
  t.same(missingFrom(lines, plain?.excerpt), [], "the README's excerpt is real")
  const [, onThree, onFive] = /^# All +(\d+) +(\d+)$/m.exec(lines.join('\n')) ?? []
  t.equal(Number(onThree) + Number(onFive), 2)
})

t.test('--minutes ends the search with a result', async (t) => {
  const { status, lines } = partitions('--minutes 0.001 --seed 5')
  t.equal(status, 0)
  t.match(lines.join('\n'), /^ok 1 - No two clients hold a lock at once \(S1\)\. Cases: [1-9]/m)
})

t.test('a property without a case is skipped, and so are the internal checks under --clients-only', async (t) => {
  const { status, lines } = partitions('--runs 1 --seed 2 --clients-only')
  t.equal(status, 0)
  t.match(lines.join('\n'), /^ok \d+ - A lease that is not renewed ends .* # SKIP no schedule had a case for it$/m)
  t.match(lines.join('\n'), /^ok \d+ - The simulator's internal checks .* # SKIP --clients-only turns them off$/m)
})

t.test('an internal check that fails names its line in the sources', async (t) => {
  const { status, lines } = partitions("--no-shrink --mutant 'a granted vote is not stored'")
  t.equal(status, 1)
  const output = lines.join('\n')
  t.match(output, /^not ok \d+ - The simulator's internal checks/m)
  const [, file = '', line] = /^# An internal check failed at .* s, in (\S+\.ts):(\d+): /m.exec(output) ?? []
  t.match(readFileSync(join(root, file), 'utf8').split('\n')[Number(line) - 1], /\bassert\(/)
})

t.test("the README's planted bug shrinks to at most eight steps, and the printed command replays it", async (t) => {
  const found = partitions(planted?.flags ?? '')
  t.equal(found.status, 1)
  const stepsOf = (lines: string[]) => {
    const [schedule = ''] = lines.join('\n').split('The violation follows')
    return schedule.match(/^# +\d+\.\d+ s {2}.*/gm) ?? []
  }
  const steps = stepsOf(found.lines)
  t.ok(steps.length <= 8, 'the schedule is short', { steps })
  t.match(steps.join('\n'), /The network splits/)
  t.same(missingFrom(found.lines, planted?.excerpt), [], "the README's excerpt is real")

  const [, replayFlags] = /Replay it with: npm test -- partitions (.+)/.exec(found.lines.join('\n')) ?? []
  const replayed = partitions(`${replayFlags} --script`)
  t.equal(replayed.status, 1)
  t.same(stepsOf(replayed.lines), steps)
  t.match(replayed.lines.join('\n'), /^# const script = new Script\(/m)
})

t.test('an invalid flag is named, and nothing runs', async (t) => {
  const messages = {
    '--runs 0': /^--runs must be an integer of at least 1, not "0"/,
    '--seed abc': /^--seed must be an integer/,
    '--minutes soon': /^--minutes must be a positive number/,
    '--property speed': /^--property must be one of exclusion, /,
    '--mutant nothing': /^there is no mutant "nothing"/,
  }
  for (const [flags, stderr] of Object.entries(messages)) t.match(partitions(flags), { status: 2, lines: [''], stderr })
})
