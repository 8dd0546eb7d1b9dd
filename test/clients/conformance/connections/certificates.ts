// The certificates of the connection cases. Most come from OpenSSL's command line, as those of users do.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { CertificateWithKey } from '../../../../src/tls/generate-certificates.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { authority, certificate, days } from '../../../support/tls/test-certificates.ts'

export type Certificates = Awaited<ReturnType<typeof createCertificates>>

const ellipticKey = '-newkey ec -pkeyopt ec_paramgen_curve:P-256'
const endEntity = '-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1'

export async function createCertificates(t: Test) {
  const directory = temporaryDirectory(t)
  const openssl = (command: string, input = ''): string =>
    execFileSync('openssl', command.split(' '), { cwd: directory, input, encoding: 'utf8', stdio: 'pipe' })
  const create = (name: string, ...flags: readonly string[]): CertificateWithKey => {
    openssl(`req -x509 -nodes -subj /CN=${name} -out ${name}.pem -keyout ${name}.key ${flags.join(' ')}`)
    const read = (extension: string): string => readFileSync(join(directory, `${name}.${extension}`), 'utf8')
    return { certificate: read('pem'), key: read('key') }
  }
  const issuedBy = (name: string): string => `-CA ${name}.pem -CAkey ${name}.key`

  const ca = await authority('ca')
  const otherCa = await authority('other')
  const plainCa = create('plain', ellipticKey)
  const intermediate = create('intermediate', ellipticKey, issuedBy('plain'))
  const host = ['127.0.0.1']
  return {
    /** Runs OpenSSL with this input, and returns its output. */
    openssl,
    ca: ca.certificate,
    otherCa: otherCa.certificate,
    /** It has no key usage, and has issued `intermediate` and the certificates of the clients. */
    plainCa: plainCa.certificate,
    intermediate: intermediate.certificate,
    servers: {
      valid: await certificate(ca, host),
      expired: await certificate(ca, host, days(-9, -1)),
      misnamed: await certificate(ca, ['other.example']),
      ofOtherCa: await certificate(otherCa, host),
      ofPlainCa: await certificate(plainCa, host),
      ofIntermediate: await certificate(intermediate, host),
      selfSigned: create('self-signed', ellipticKey, endEntity),
    },
    clients: {
      first: create('first', ellipticKey, issuedBy('plain'), endEntity),
      second: create('second', ellipticKey, issuedBy('plain'), endEntity),
      rsa: create('rsa', '-newkey rsa:2048', issuedBy('plain'), endEntity),
      ofIntermediate: create('chained', ellipticKey, issuedBy('intermediate'), endEntity),
    },
  }
}
