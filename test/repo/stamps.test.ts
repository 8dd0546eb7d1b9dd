// Tests when a step of the build is skipped.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import t from 'tap'
import type { Test } from 'tap'
import { fromRoot } from '../support/checkout.ts'

const { unlessUpToDate } = await import(fromRoot('scripts/pack/stamps.mjs'))

const input = 'src/main.ts'
const output = 'build/src/main.js'

function enterCheckout(t: Test): void {
  t.chdir(t.testdir({ src: { 'main.ts': '' } }))
  mkdirSync('build/src', { recursive: true })
}

/** Returns whether the step ran. */
async function runStep(meanwhile = (): void => {}): Promise<boolean> {
  let hasRun = false
  await unlessUpToDate({ name: 'step', inputs: ['src'], outputs: /\.js$/ }, () => {
    hasRun = true
    writeFileSync(output, 'built')
    meanwhile()
  })
  return hasRun
}

const changes = {
  'an input is edited': () => writeFileSync(input, 'edited'),
  'an input is added': () => writeFileSync('src/other.ts', ''),
  'an input is deleted': () => rmSync(input),
  'an output is truncated': () => writeFileSync(output, ''),
  'an output is deleted': () => rmSync(output),
}

for (const [title, change] of Object.entries(changes))
  t.test(`a step is skipped until ${title}`, async (t) => {
    enterCheckout(t)
    t.same([await runStep(), await runStep()], [true, false])
    change()
    t.same([await runStep(), await runStep()], [true, false])
  })

t.test('a step runs again if an input was edited while it ran', async (t) => {
  enterCheckout(t)
  await runStep(changes['an input is edited'])
  t.ok(await runStep())
})

t.test('a step runs again if it failed', async (t) => {
  enterCheckout(t)
  await t.rejects(
    runStep(() => {
      throw new Error('the step failed')
    }),
  )
  t.ok(await runStep())
})
