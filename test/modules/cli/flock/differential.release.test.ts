// While the lock is held, a script cannot tell `holdfast run` from flock(1), except as the reference describes.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../../support/checkout.ts'
import { ProcessCluster } from '../../../support/processes/process-cluster.ts'
import { scenarios } from './scenarios.ts'
import { Script } from './shell.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const settings = (['bash', 'dash', 'zsh'] as const).flatMap((shell) =>
  [false, true].map((hasTerminal) => ({ shell, hasTerminal, url })),
)
t.jobs = 3

for (const { title, script: text, act, outcome, underRun = outcome, only = () => true } of scenarios)
  for (const setting of settings.filter(only))
    t.test(
      `${title} (${setting.shell}, ${setting.hasTerminal ? 'terminal' : 'no terminal'})`,
      { buffered: true },
      async (t) => {
        for (const tool of ['flock', 'run'] as const) {
          const script = new Script(t, { tool, ...setting }, text)
          await act?.(script)
          t.equal(await script.outcome(), tool === 'run' ? underRun : outcome, tool, {
            stderr: script.process.out + script.process.err,
          })
        }
      },
    )

t.test('the reference lists exactly the differences that the scenarios show', async (t) => {
  const sections = readFileSync(join(root, 'docs/reference/run.md'), 'utf8').split('\n## ')
  const table = sections.find((section) => section.startsWith('Differences from flock')) ?? ''
  t.same(
    [...table.matchAll(/^\| (.*?) \|/gm)].slice(2).map(([, situation]) => situation),
    scenarios.filter(({ underRun }) => underRun !== undefined).map(({ title }) => title),
  )
})
