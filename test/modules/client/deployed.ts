// Copies the compiled client without the server, as in a deployment or a bundler's input.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { built } from '../../support/checkout.ts'

/** The files outside src/client and src/scheduling that the client imports. */
export const clientDependencies = [
  'base/dns-lookup.js',
  'base/durations.js',
  'base/unique-id.js',
  'base/enums.js',
  'base/name-scope.js',
  'base/partition-groups.js',
  'base/pause-text.js',
  'base/pem-text.js',
  'base/printable-json.js',
  'base/real-timers.js',
  'base/run-names.js',
  'base/schedule-expression.js',
  'base/thread-source.js',
  'base/switches.js',
  'base/timeouts.js',
  'base/key-material.js',
  'base/line-reader.js',
  'base/transient.js',
  'base/utf8.js',
  'tls/certificate-errors.js',
]

export function copyClient(directory: string) {
  for (const part of ['client', 'scheduling', ...clientDependencies])
    cpSync(built(`src/${part}`), join(directory, part), { recursive: true })
}
