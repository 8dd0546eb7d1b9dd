// The certificates and access keys of a secure cluster. The CLI creates them, with the commands that an operator would use.
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packageFile } from '../../base/package-files.ts'
import { Failure } from '../../cli/common/failures.ts'
import { endpointsOf, saveText } from './layout.ts'
import type { Layout } from './layout.ts'

export function securityFilesOf({ directory }: Layout) {
  return {
    /** Users source this file. It marks the cluster as secure. */
    env: join(directory, 'env'),
    tls: join(directory, 'tls'),
    ca: join(directory, 'tls/ca.pem'),
    access: join(directory, 'access.json'),
    adminKey: join(directory, 'admin.key'),
    demoKey: join(directory, 'demo.key'),
    audit: join(directory, 'audit.log'),
  }
}

/** Creates the CA and the keys of a new cluster. */
export async function createCredentials(layout: Layout): Promise<void> {
  const files = securityFilesOf(layout)
  if (!existsSync(files.ca)) await runCli(['tls', 'ca', '--dir', files.tls])
  const addKey = (...words: string[]): Promise<string> => runCli(['key', 'add', ...words, '--file', files.access])
  writeFileSync(files.adminKey, await addKey('admin', '--administer'), { mode: 0o600 })
  writeFileSync(files.demoKey, await addKey('demo', '--hold', 'demo/'), { mode: 0o600 })
  saveEnvFile(layout)
}

export function saveEnvFile(layout: Layout): void {
  const files = securityFilesOf(layout)
  const variables = {
    HOLDFAST_ENDPOINTS: endpointsOf(layout).join(),
    HOLDFAST_CA_FILE: files.ca,
    HOLDFAST_KEY_FILE: files.demoKey,
    HOLDFAST_ACCESS_FILE: files.access,
  }
  const lines = Object.entries(variables).map(([name, value]) => `export ${name}=${quoteForShell(value)}\n`)
  saveText(files.env, lines.join(''))
}

/** Sets the variables with which this process calls the cluster: as its administrator, if it is secure. */
export function useCredentials(layout: Layout): void {
  const { env } = process
  const files = securityFilesOf(layout)
  if (layout.isSecure) {
    delete env['HOLDFAST_KEY']
    env['HOLDFAST_KEY_FILE'] = files.adminKey
    env['HOLDFAST_CA_FILE'] = files.ca
  } else if (env['HOLDFAST_CA_FILE'] === files.ca) {
    // The user's shell still has the variables of a secure cluster that was wiped.
    for (const name of ['HOLDFAST_KEY_FILE', 'HOLDFAST_CA_FILE', 'HOLDFAST_ACCESS_FILE']) delete env[name]
  }
}

/** Creates a node's certificate if it has none, and returns the flags for TLS and access control. */
export async function prepareSecureNode(layout: Layout, node: number): Promise<readonly string[]> {
  const files = securityFilesOf(layout)
  const certificate = join(files.tls, `n${node}.pem`)
  const key = join(files.tls, `n${node}.key`)
  if (!existsSync(certificate)) await runCli(['tls', 'cert', `n${node}`, '--dir', files.tls])
  return [
    ...['--http-cert', certificate, '--http-key', key],
    ...['--peer-cert', certificate, '--peer-key', key, '--peer-ca', files.ca],
    ...['--access-file', files.access, '--audit-file', files.audit],
  ]
}

export function quoteForShell(text: string): string {
  return /^[\w/.,:@-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}

/** Resolves to the command's output. */
function runCli(words: readonly string[]): Promise<string> {
  const cli = fileURLToPath(packageFile('build/bundled/cli/main.js'))
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [cli, ...words], (error, stdout, stderr) => {
      if (error === null) resolve(stdout)
      else reject(new Failure('bad_file', stderr.trim() || error.message, { cause: error }))
    })
  })
}
