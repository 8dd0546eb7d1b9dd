// Runs a holder with default settings in every client, once with the names of the pods and once through the service.
import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { moduleDirectory, run, withoutRaceDetector } from '../../../support/toolchains/go.ts'
import { jar, quickStart } from '../../../support/toolchains/java.ts'
import { root } from '../../../support/checkout.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { hostShell } from '../shell.ts'
import { sourceDirectory } from './namespaces.ts'
import type { Namespaces } from './namespaces.ts'

/** The command of each client's holder, which takes the name of its lock. */
type Programs = Readonly<Record<string, readonly string[]>>

export const endpoints = {
  pods: [0, 1, 2].map((n) => `https://holdfast-${n}.nodes.holdfast.svc:7100`).join(),
  service: 'https://holdfast.holdfast.svc:7100',
}

export async function compileHolders(t: Test): Promise<Programs> {
  const sources = join(sourceDirectory, 'holders')
  const output = temporaryDirectory(t)
  await run(['go', 'build', '-o', `${output}/holder`, `${sources}/holder.go`], moduleDirectory, withoutRaceDetector)
  await hostShell(`javac -cp '${jar}' -d '${output}' '${sources}/Holder.java'`)
  const java = realpathSync(await hostShell('command -v java'))
  const python = await hostShell(`python3 -c 'import sys; print(sys.executable)'`)
  return {
    cli: [`${sources}/holder.sh`],
    node: ['node', `${sources}/holder.mjs`],
    python: [`PYTHONPATH=${root}clients/python/src`, python, `${sources}/holder.py`],
    go: [`${output}/holder`],
    java: [java, ...quickStart, '-cp', `${jar}:${output}`, 'Holder'],
  }
}

export class DefaultHolders {
  /** Each holder has the name of its lock, such as `python-service`. */
  readonly names: string[] = []
  readonly #namespaces: Namespaces

  /** The holders use `billing.key` and `ca.pem`. */
  constructor(namespaces: Namespaces, programs: Programs) {
    this.#namespaces = namespaces
    for (const [client, command] of Object.entries(programs))
      for (const [route, urls] of Object.entries(endpoints)) {
        const name = `${client}-${route}`
        const variables = [`HOLDFAST_ENDPOINTS=${urls}`, 'HOLDFAST_KEY_FILE=billing.key', 'HOLDFAST_CA_FILE=ca.pem']
        namespaces.start(name, ['env', ...variables, ...command, `billing/${name}`])
        this.names.push(name)
      }
  }

  /** The output of each holder whose last report is another one. Work that was told to end reports `stopped`. */
  otherThan(expected: 'held' | 'lost'): readonly string[] {
    return this.names.flatMap((name) => {
      const output = this.#namespaces.logOf(name)
      return output.match(/^(held|stopped|lost)$/gm)?.at(-1) === expected ? [] : `${name}: ${output}`
    })
  }
}
