// The environment of the Python suite has the frameworks, their servers and the database drivers.
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'

export const python = join(root, 'node_modules/.cache/holdfast-python/venv/bin/python')
export const pythonEnvironment = { PYTHONPATH: join(root, 'clients/python/src') }
