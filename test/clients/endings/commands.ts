// The command that starts the program of each client.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { build } from '../../support/toolchains/go.ts'
import { compile, quickStart } from '../../support/toolchains/java.ts'
import { interpreter } from '../../support/toolchains/python.ts'
import { root } from '../../support/checkout.ts'
import type { Client } from './table.ts'

export type Command = readonly string[]

export const programDirectory = join(root, 'test/clients/endings/programs')

/** Compiles the program if its language needs that. The result lasts until `t` ends. */
export async function prepareCommand(t: Test, client: Client): Promise<Command> {
  switch (client) {
    case 'Node.js':
      return [process.execPath, join(programDirectory, 'ending.ts')]
    case 'Python':
      return [interpreter, join(programDirectory, 'blocking.py')]
    case 'asyncio':
      return [interpreter, join(programDirectory, 'asynchronous.py')]
    case 'Go':
      return [await build(t, join(programDirectory, 'go'))]
    case 'Java':
      return [
        'java',
        ...quickStart,
        '-Xmx64m',
        '-cp',
        await compile(t, { Ending: readProgram('Ending.java') }),
        'Ending',
      ]
  }
}

function readProgram(file: string): string {
  return readFileSync(join(programDirectory, file), 'utf8')
}
