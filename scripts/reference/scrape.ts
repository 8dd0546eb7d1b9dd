// Scrapes a real node with TLS and a Redis port, which has metrics that an in-process node lacks.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packageFile } from '../../src/base/package-files.ts'
import type { WrapperOptions } from '../../src/local/cluster/node-wrapper.ts'
import { pollUntil } from '../../src/local/machine/polling.ts'
import { findFreeBase, host } from '../../src/local/machine/ports.ts'
import { createAuthority, createCertificate } from '../../src/tls/generate-certificates.ts'
import { call, tokenIn } from './http-call.ts'

const dayMs = 86_400_000

/** Returns the text of `/metrics`. The checkout must be built. */
export async function scrapeProcess(): Promise<string> {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'holdfast-reference-'))
  await using node = await startNode(directory.path)
  const post = (path: string, body: object) => call(`${node.url}/v1/${path}`, { method: 'POST', body })
  // The metrics of jobs have samples only once a run has ended.
  const token = tokenIn(await post('locks/report/acquire', { once: 'monday' }))
  await post('locks/report/release', { token, outcome: 'done' })
  // Likewise, those of partitions need a group with a worker.
  const { session } = (await post('sessions', {})).body
  await post(`locks/orders%2Fworkers%2F${String(session)}/acquire`, { session })
  const { text } = await call(`${node.url}/metrics`, { method: 'GET' })
  return text
}

/** Resolves once the node is ready. It is attached to this process, and so cannot outlive it. */
async function startNode(directory: string): Promise<AsyncDisposable & { readonly url: string }> {
  const base = await findFreeBase(3)
  const address = (offset: number): string => `${host}:${base + offset}`
  const args = [
    fileURLToPath(packageFile('build/src/local/cluster/node-wrapper.js')),
    JSON.stringify({ isAttached: true, relay: null } satisfies WrapperOptions),
    ...['--id', 'n1', '--members', `n1=${address(1)}`, '--http', address(2), '--redis', address(3)],
    ...['--data', join(directory, 'n1'), '--log-level', 'error', ...(await prepareTls(directory))],
  ]
  // The caller's HOLDFAST_ variables must not configure this node.
  const child = spawn(process.execPath, args, { env: {}, stdio: ['pipe', 'inherit', 'inherit'] })
  const exited = once(child, 'exit')
  const url = `http://${address(2)}`
  await pollUntil(() => {
    if (child.exitCode !== null || child.signalCode !== null) throw new Error('the node exited before it was ready')
    return isReady(url)
  })
  return {
    url,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await exited
    },
  }
}

function isReady(url: string): Promise<boolean> {
  return call(`${url}/readyz`, { method: 'GET' }).then(
    ({ status }) => status === 200,
    () => false,
  )
}

/** Writes a certificate and its key, and returns the flags with which a node also accepts TLS. */
async function prepareTls(directory: string): Promise<readonly string[]> {
  const validity = { from: new Date(Date.now() - dayMs), until: new Date(Date.now() + 365 * dayMs) }
  const authority = await createAuthority('reference', validity)
  const { certificate, key } = await createCertificate(authority, { names: [host], uses: ['server'], ...validity })
  const certificateFile = join(directory, 'http.crt')
  const keyFile = join(directory, 'http.key')
  await writeFile(certificateFile, certificate)
  await writeFile(keyFile, key, { mode: 0o600 })
  return ['--http-cert', certificateFile, '--http-key', keyFile, '--http-tls', 'accept']
}
