// The commands of the adapters for our own clients.
import { join } from 'node:path'
import { pythonEnvironment, pythons } from '../../python/python.ts'
import { compiled, root } from '../../support/compiled.ts'

/** `source` is the directory that contains the package. */
export function pythonAdapter(kind: 'blocking' | 'asyncio', source = pythonEnvironment.PYTHONPATH): string[] {
  const variables = Object.entries({ ...pythonEnvironment, PYTHONPATH: source }).map((entry) => entry.join('='))
  return ['env', ...variables, pythons.oldest, join(root, 'test/conformance/external/python_adapter.py'), kind]
}

export const adapters = {
  'Node.js': [process.execPath, compiled('test/conformance/external/node-adapter.js')],
  'blocking Python': pythonAdapter('blocking'),
  asyncio: pythonAdapter('asyncio'),
}
