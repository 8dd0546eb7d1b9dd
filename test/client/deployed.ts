// Copies the compiled client without the server, as in a deployment or a bundler's input.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { compiled } from '../support/compiled.ts'

/** The files outside src/client that the client imports. */
export const besideClient = [
  'base/lookup.js',
  'base/unique-id.js',
  'base/lines.js',
  'base/transient.js',
  'tls/why-untrusted.js',
]

export function copyClient(folder: string) {
  for (const part of ['client', ...besideClient])
    cpSync(compiled(`src/${part}`), join(folder, part), { recursive: true })
}
