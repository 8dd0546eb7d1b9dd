// Holds a lock in a Kubernetes cluster with `holdfast run`, as an application does during an operator's work.
import type { Shell } from '../shell.ts'
import { eventually } from './eventually.ts'

/** `setup` exports the client's variables. Returns a function that releases the lock, and rejects if it was lost. */
export async function holdLock(run: Shell, setup: string): Promise<() => Promise<string>> {
  const work = 'touch holding; until [ -e release ]; do sleep 1; done; echo held throughout'
  await run('rm -f holding release')
  const ended = run(`${setup}\nholdfast run --ttl 20s billing/held -- sh -c '${work}'`)
  await Promise.race([ended, eventually('the lock is held', () => run('ls holding'))])
  return async () => {
    await run('touch release')
    return (await ended).split('\n').at(-1) ?? ''
  }
}
