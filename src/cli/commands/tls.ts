// `holdfast tls`: creates a certificate authority (CA), and node certificates for both the client and the peer port.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import type * as issue from '../../tls/generate-certificates.ts'
import { Failure } from '../common/failures.ts'
import { count, withExamples } from '../common/flags.ts'
import { Output } from '../output/output.ts'
import { readPem, replaceFile } from '../common/files.ts'

const dayMs = 86_400_000
/** Certificates are backdated by this much, so that a machine with a slow clock accepts them. */
const backdatedMs = 3_600_000

interface TlsFlags {
  readonly dir: string
  readonly days: number
  readonly json: boolean
}

export function addTls(program: Command): void {
  const examples = ['holdfast tls ca', 'holdfast tls cert n1 --host locks1.example --host 10.0.0.1'] as const
  const tls = withExamples(program.command('tls'), ...examples).summary(
    'create a certificate authority (CA) and node certificates',
  )
  const subcommand = (name: string, example: string, days: number): Command =>
    withExamples(tls.command(name), example)
      .option('--dir <dir>', 'directory for certificates and private keys', 'tls')
      .option('--days <count>', 'validity period in days', count({ min: 1, max: 36_500 }), days)
      .option('--json', 'print results and errors as JSON', false)
  subcommand('ca', examples[0], 3650)
    .description('create a CA: ca.pem, for nodes and clients to trust, and ca.key, which nodes do not need')
    .action(createCa)
  subcommand('cert', examples[1], 365)
    .description('create or renew a node certificate: ID.pem and ID.key')
    .argument('<id...>', 'member ID; multiple IDs share one certificate, named after the first', appendId)
    .option(
      '--host <name>',
      'host name or IP address that clients connect to; repeatable (default: those of the existing certificate, or loopback)',
      appendHosts,
    )
    .action(issueCertificate)
}

async function createCa(flags: TlsFlags): Promise<void> {
  if (Object.values(filesOf(flags, 'ca')).some((file) => existsSync(file)))
    throw new Failure('usage', `a CA already exists in ${flags.dir}. To create another, use a different --dir`)
  const { createAuthority } = await loadIssuer()
  // The name includes the time, because the old and the new CA are both trusted during a rotation and must differ in
  // name.
  write(flags, 'ca', await createAuthority(`Holdfast authority ${new Date().toISOString()}`, validity(flags)))
}

async function issueCertificate(
  ids: readonly [string, ...string[]],
  flags: TlsFlags & { readonly host?: readonly string[] },
): Promise<void> {
  const { createCertificate, verifyCertificate } = await loadIssuer()
  const authority = readCa(flags)
  const hosts = flags.host ?? namesIn(filesOf(flags, ids[0]).certificate) ?? ['localhost', '127.0.0.1', '::1']
  const names = [...new Set([...ids, ...hosts])]
  const files = { ...filesOf(flags, ids[0]), authorities: filesOf(flags, 'ca').certificate }
  const fail = (error: Error): never => {
    throw new Failure('usage', `cannot create the certificate: ${error.message}`, { cause: error })
  }
  const wanted = { names, members: ids, uses: ['server', 'client'], ...validity(flags) } as const
  const issued = await createCertificate(authority, wanted).catch(fail)
  await verifyCertificate(issued, { files, authorities: authority.certificate, member: ids[0] }).catch(fail)
  write(flags, ids[0], issued)
  if (dateOf(authority.validUntil) < dateOf(wanted.until))
    new Output(flags).remark(
      `warning: the CA expires on ${dateOf(authority.validUntil)}, and the certificate then stops working. Rotate the CA before that date`,
    )
}

function readCa(flags: TlsFlags): issue.CertificateWithKey & { readonly validUntil: Date } {
  const files = filesOf(flags, 'ca')
  const certificate = readPem(files.certificate)
  const key = readPem(files.key)
  if (certificate === null || key === null)
    throw new Failure(
      'usage',
      `${certificate === null ? files.certificate : files.key} does not exist. Run \`holdfast tls ca\` to create a CA`,
    )
  // During a CA rotation the file holds two certificates. Use the newest one that matches the private key.
  const authorities = certificate
    .split(/(?=-----BEGIN)/)
    .flatMap((block) => parseCertificate(block) ?? [])
    .filter((each) => each.ca)
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))
  const own = authorities.find((each) => isKeyOf(each, key))
  if (!own)
    throw new Failure('usage', `${files.key} is not the unencrypted private key of a CA in ${files.certificate}`)
  if (Date.parse(own.validTo) < Date.now())
    throw new Failure(
      'usage',
      `the CA certificate in ${files.certificate} has expired. Create a new CA with \`holdfast tls ca\``,
    )
  return { certificate: own.toString(), key, validUntil: new Date(endOfChain(own, authorities)) }
}

/** When a CA, or one above it in the same file, expires. `authorities` has those that expire last first. */
function endOfChain(ca: X509Certificate, authorities: readonly X509Certificate[]): number {
  const others = authorities.filter((each) => each.subject !== ca.subject)
  const issuer = others.find((each) => ca.checkIssued(each))
  return Math.min(Date.parse(ca.validTo), issuer === undefined ? Infinity : endOfChain(issuer, others))
}

function dateOf(time: Date): string {
  return time.toISOString().slice(0, 10)
}

/** Returns the subject alternative names of the certificate being renewed, or null if there is no certificate. */
function namesIn(file: string): readonly string[] | null {
  const names = parseCertificate(readPem(file) ?? '')?.subjectAltName?.matchAll(/(?:DNS|IP Address):([^,]+)/g)
  return names === undefined ? null : [...names].map(([, name = '']) => name)
}

function write(flags: TlsFlags, name: string, { certificate, key }: issue.CertificateWithKey): void {
  const files = filesOf(flags, name)
  replaceFile(files.key, 0o600, () => key)
  replaceFile(files.certificate, 0o644, () => certificate)
  const { validTo, subjectAltName = 'certificate authority' } = new X509Certificate(certificate)
  const expires = new Date(validTo).toISOString()
  new Output(flags).result({ ...files, expires }, () => [
    `wrote ${files.certificate} and ${files.key}, valid until ${expires.slice(0, 10)}: ${subjectAltName}`,
  ])
}

function filesOf({ dir }: TlsFlags, name: string): Readonly<Record<keyof issue.CertificateWithKey, string>> {
  return { certificate: join(dir, `${name}.pem`), key: join(dir, `${name}.key`) }
}

function validity({ days }: TlsFlags): issue.Validity {
  return { from: new Date(Date.now() - backdatedMs), until: new Date(Date.now() + days * dayMs) }
}

function parseCertificate(text: string): X509Certificate | null {
  try {
    return new X509Certificate(text)
  } catch {
    return null
  }
}

function isKeyOf(certificate: X509Certificate, key: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(key))
  } catch {
    return false
  }
}

function appendId(id: string, before: readonly string[] = []): readonly string[] {
  if (!/^[\w.-]{1,32}$/.test(id) || id.toLowerCase() === 'ca')
    throw new InvalidArgumentError('Expected 1 to 32 letters, digits, ".", "_" or "-". The ID "ca" is reserved.')
  return [...before, id]
}

function appendHosts(text: string, before: readonly string[] = []): readonly string[] {
  const hosts = text.split(',').map((host) => host.trim().replace(/^\[(.*)\]$/, '$1'))
  if (hosts.some((host) => isIP(host) === 0 && !/^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host)))
    throw new InvalidArgumentError('Expected an ASCII host name or an IP address, without a scheme or port.')
  return [...before, ...hosts]
}

/** Loads the certificate code lazily, so other commands start without it. The package `holdfast-client` omits it. */
function loadIssuer(): Promise<typeof issue> {
  return import('../../tls/generate-certificates.ts').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ERR_MODULE_NOT_FOUND') throw error
    throw new Failure('usage', 'only the client is installed. To create certificates, install the package holdfast')
  })
}
