// Proves that the conformance suite finds defects: each client mutant passes an ordinary cell, and fails its own.
import t from 'tap'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { byFile, edited } from '../../mutants/mutant.ts'
import { pythonEnvironment } from '../../python/python.ts'
import { pythonAdapter } from './adapters.ts'
import { clientMutants } from './client-mutants.ts'
import { plansFor, startRunner, startTestbed } from './driver.ts'

t.setTimeout(600_000)
t.jobs = clientMutants.length

const testbed = await startTestbed(t)

for (const { name, fault, edits } of clientMutants)
  t.test(`a client that ${name} fails "${fault}"`, { timeout: 300_000 }, async (t) => {
    const directory = temporaryDirectory(t)
    cpSync(pythonEnvironment.PYTHONPATH, directory, { recursive: true })
    for (const [file, own] of byFile(edits)) {
      const path = join(directory, 'holdfast', file)
      writeFileSync(path, edited(readFileSync(path, 'utf8'), own))
    }
    const { adapter, run } = await startRunner(t, testbed, { name, command: pythonAdapter('blocking', directory) })
    const play = (event: string) => {
      const plan = plansFor(adapter).find((each) => each.event === event)
      if (plan === undefined) throw new Error(`there is no cell for ${event}`)
      return run(plan)
    }
    t.equal(await play('work throws'), null)
    const failure = await play(fault)
    t.match(failure, /^AssertionError/, failure?.replaceAll(/\s+/g, ' ') ?? 'the cell passed')
  })
