// Writes the certificates and the access file of a secured cluster to a temporary directory, which is removed at exit.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { AccessFile } from '../src/access/access-file.ts'
import { authority, certificate } from '../test/support/tls/test-certificates.ts'

export async function writeCredentials(identities: AccessFile['identities']) {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-bench-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text)
    return join(directory, name)
  }
  const ca = await authority()
  const own = await certificate(ca, ['n1', 'n2', 'n3', '127.0.0.1'])
  const caFile = write('ca', ca.certificate)
  const cert = write('cert', own.certificate)
  const privateKey = write('key', own.key)
  const ports = ['http', 'peer'].flatMap((port) => [`--${port}-cert`, cert, `--${port}-key`, privateKey])
  const accessFile = write('access', JSON.stringify({ identities }))
  // Plain HTTP stays enabled only for the benchmark's own health checks.
  return { tlsFlags: [...ports, '--peer-ca', caFile, '--http-tls', 'accept'], accessFile, caFile }
}
