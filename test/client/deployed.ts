// The compiled client by itself, as a deployment or a bundler has it.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { compiled } from '../support/compiled.ts'

/** Files beside the folder of the client that it needs. */
export const besideClient = ['lookup.js', 'unique-id.js', 'lines.js', 'transient.js', 'tls/why-untrusted.js']

export function copyClient(folder: string) {
  for (const part of ['client', ...besideClient])
    cpSync(compiled(`src/${part}`), join(folder, part), { recursive: true })
}
