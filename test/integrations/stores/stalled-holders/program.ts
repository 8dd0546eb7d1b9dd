// A holder in another process, for recipes in other languages. The program reads lines of `RESOURCE TOKEN AMOUNT`. After
// each increment it prints one line: `acknowledged`, `stale`, or the description of another failure.
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import type { Holder } from './adapter.ts'
import type { Relay } from './relay.ts'

export interface HolderProgram {
  readonly command: readonly string[]
  readonly cwd?: string
  /** Additional variables. They must direct the program to the relay. */
  readonly env: Readonly<Record<string, string | undefined>>
  readonly relay: Relay
}

export function startHolderProgram(t: Test, { command, cwd, env, relay }: HolderProgram): Holder {
  const [program = '', ...args] = command
  const child = spawnForTest(program, args, { cwd, env: { ...process.env, ...env }, stdio: 'pipe' })
  t.teardown(() => void child.kill('SIGKILL'))
  let errors = ''
  child.stderr.on('data', (text: Buffer) => (errors += text.toString()))
  // If the program has ended, the missing line reports that.
  child.stdin.on('error', () => {})
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()

  return {
    increment: (increment) =>
      relay.during(increment, async () => {
        child.stdin.write(`${increment.resource} ${increment.token} ${increment.amount}\n`)
        const line = await lines.next()
        if (line.done) throw new Error(`${program} has ended: ${errors}`)
        if (line.value === 'acknowledged' || line.value === 'stale') return line.value
        throw new Error(line.value)
      }),
  }
}
