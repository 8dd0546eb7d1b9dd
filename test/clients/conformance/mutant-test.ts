// Proves that the conformance suite finds a defect: the mutated client passes an ordinary cell, and fails its own.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { byFile, edited } from '../../support/edits.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { pythonAdapter, pythonSources } from './adapters.ts'
import type { Testbed } from './cell.ts'
import type { ClientMutant } from './client-mutants.ts'
import { plansFor, startRunner } from './driver.ts'

export function testMutant(t: Test, testbed: Testbed, { name, fault, client, edits }: ClientMutant): void {
  void t.test(`a client that ${name} fails "${fault}"`, { timeout: 300_000 }, async (t) => {
    const directory = temporaryDirectory(t)
    cpSync(pythonSources[client], directory, { recursive: true })
    for (const [file, own] of byFile(edits)) {
      const path = join(directory, file)
      writeFileSync(path, edited(readFileSync(path, 'utf8'), own))
    }
    await expectDefect(t, testbed, { name, fault, command: pythonAdapter(client, directory) })
  })
}

/** `command` starts the adapter of the mutated client. */
export async function expectDefect(
  t: Test,
  testbed: Testbed,
  { name, fault, command }: Pick<ClientMutant, 'name' | 'fault'> & { readonly command: readonly string[] },
): Promise<void> {
  const { adapter, run } = await startRunner(t, testbed, { name, command })
  const play = (event: string) => {
    const plans = plansFor(adapter).filter((each) => each.event === event)
    const plan = plans.find(({ row }) => row.recipe === 'withLock') ?? plans[0]
    if (plan === undefined) throw new Error(`there is no cell for ${event}`)
    return run(plan)
  }
  t.equal(await play('work throws'), null)
  const failure = await play(fault)
  t.match(failure, /^AssertionError/, failure?.replaceAll(/\s+/g, ' ') ?? 'the cell passed')
}
