// Runs the property-based test of network partitions that the guide to testing prints.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'

const page = 'docs/guides/testing.md'
const printed = printedCode({ page, heading: 'Test network partitions', language: 'js' })

/** The program runs in the repository, where it can import `holdfast/testing` and fast-check by name. */
function run(program: string): { status: number | null; output: string } {
  const seeded = `fc.configureGlobal({ seed: 1 })\n${program}`
  const args = ['--input-type=module', '--test-reporter=spec', '--eval', seeded]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
  return { status, output: stdout + stderr }
}

t.test('the property has at most 50 lines, and passes as printed', async (t) => {
  const lineCount = printed.trimEnd().split('\n').length
  t.ok(lineCount <= 50, `it has ${lineCount} lines`)
  const { status, output } = run(printed)
  t.equal(status, 0, 'it passes', { output })
  t.match(output, /\bpass 1\b/)
})

t.test('if the work ignores its signal, the property fails with a short counterexample', async (t) => {
  const { status, output } = run(printed.replace('sleep(5000, { signal })', 'sleep(5000)'))
  t.equal(status, 1)
  t.match(output, 'a deposit was overwritten')
  const counterexample = /Counterexample: (.*)/.exec(output)?.[1] ?? 'null'
  const [schedule] = JSON.parse(counterexample)
  t.ok(schedule.length <= 2, counterexample)
})
