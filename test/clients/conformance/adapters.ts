// The commands of the adapters for our own clients.
import { join } from 'node:path'
import { interpreter, pythonEnvironment } from '../../support/toolchains/python.ts'
import { fromRoot, root } from '../../support/checkout.ts'

/** The directories from which Python imports each client. */
export const pythonSources = {
  blocking: pythonEnvironment.PYTHONPATH,
  asyncio: pythonEnvironment.PYTHONPATH,
  example: join(root, 'examples/python'),
}

export function pythonAdapter(kind: keyof typeof pythonSources, source = pythonSources[kind]): string[] {
  const variables = Object.entries({ ...pythonEnvironment, PYTHONPATH: source }).map((entry) => entry.join('='))
  return ['env', ...variables, interpreter, join(root, 'test/clients/conformance/python_adapter.py'), kind]
}

export const adapters = {
  'Node.js': [process.execPath, fromRoot('test/clients/conformance/node-adapter.ts')],
  'blocking Python': pythonAdapter('blocking'),
  asyncio: pythonAdapter('asyncio'),
}
