// `npm test -- chaos --minutes M` runs real processes under faults for M minutes and writes a report. `--seed S`
// injects the same faults again (their effects depend on the machine). `--mutant NAME` runs members with a deliberate
// bug from test/search/mutants, to see whether it is detected, and `--build DIRECTORY` runs those of another checkout.
// The exit code is 1 if a guarantee was violated, or if the run
// had too little activity to be conclusive.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fromRoot } from '../../support/checkout.ts'
import { runInSandbox, whyNoNamespaces } from './sandbox.ts'
import type { RunPlan } from './run.ts'
import { mutants } from '../mutants/catalog.ts'
import { BuildCopy } from '../mutants/build-copy.ts'
import { whenInterrupted } from '../../support/commands/interrupted.ts'
import { checkFlag, readFlags } from '../../support/commands/flags.ts'

const { values } = readFlags(import.meta.url, {
  options: {
    minutes: { type: 'string', default: '2' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1e6)) },
    report: { type: 'string', default: join('.holdfast', 'chaos') },
    mutant: { type: 'string' },
    build: { type: 'string' },
  },
})
const minutes = Number(values.minutes)
checkFlag(minutes > 0, `--minutes must be a number, not ${values.minutes}`)
const { seed, report } = values

const stop = new AbortController()
whenInterrupted(() => stop.abort())
using mistaken = values.mutant === undefined ? null : await serverWith(values.mutant)
const obstacle = whyNoNamespaces()
const hasNamespaces = obstacle === null
if (!hasNamespaces) {
  console.log(`no namespaces here (${obstacle}): faults between members come from proxies only, and no disk is filled`)
}
const directory = mkdtempSync(join(tmpdir(), 'holdfast-chaos-'))
try {
  const other = values.build === undefined ? null : resolve(values.build, 'build/src/main.js')
  const plan: RunPlan = { minutes, seed, hasNamespaces, directory, report, program: mistaken?.program ?? other }
  const program = [fromRoot('test/search/chaos/run.ts'), JSON.stringify(plan)]
  process.exitCode = await runInSandbox(program, { hasNamespaces, signal: stop.signal })
} finally {
  rmSync(directory, { recursive: true, force: true })
}

/** Creates a copy of the compiled server with the named mutant applied. */
async function serverWith(name: string): Promise<Disposable & { readonly program: string }> {
  const mutant = mutants.find((each) => each.name === name)
  checkFlag(mutant !== undefined, `there is no mutant "${name}"; their names are in test/search/mutants/catalog`)
  const workshop = new BuildCopy()
  workshop.apply(mutant.edits)
  await workshop.bundle()
  return { program: join(workshop.root, 'build/src/main.js'), [Symbol.dispose]: () => workshop[Symbol.dispose]() }
}
