// Reloads a port's TLS certificate without a restart. The files are polled every second and compared by content,
// because Kubernetes and other tools swap symlinks rather than files. New connections get the new certificate; open
// ones are unaffected. Certificate and key are separate files and may briefly mismatch, in which case the old pair
// stays in use.
//
// The client port's certificate need not name the host that the node advertises, because that URL may lead to a proxy
// with a certificate of its own. But once a certificate has named the host, clients may depend on it. A later one that
// does not is rejected in a reload, and leaves the node unready at a start, so that a rolling restart ends there.
import { readFile } from 'node:fs/promises'
import { checkServerIdentity } from 'node:tls'
import { ConfigSource } from '../base/config-source.ts'
import { whyNotPemText } from '../base/pem-text.ts'
import { decodeUtf8 } from '../base/utf8.ts'
import { CredentialsError, readCredentials } from './certificates.ts'
import type { Credentials, CredentialTexts } from './certificates.ts'
import type { CredentialFiles } from './flags.ts'

const pollIntervalMs = 1000
const dayMs = 86_400_000
/** How long before a certificate expires the daily warnings begin. */
const expiryWarningMs = 30 * dayMs

export interface ReloadingCredentialsOptions {
  readonly files: CredentialFiles
  /** The node ID that a peer certificate must name; null for the HTTP port. */
  readonly member: string | null
  /** If false, the port also works without TLS, so the node starts even if the trial handshake fails. */
  readonly isRequired: boolean
  /** The URL that the node advertises for this port. The certificate should name its host. */
  readonly url?: string | undefined
  /** The `certifiedHost` of an earlier process of this node. */
  readonly certifiedHost?: string | null
  /** Milliseconds since 1970. */
  readonly now: () => number
  readonly report: (level: 'info' | 'warn' | 'error', message: string) => void
}

export class ReloadingCredentials {
  readonly source: ConfigSource
  readonly #options: ReloadingCredentialsOptions
  readonly #subscribers: ((credentials: Credentials) => void)[] = []
  /** The file contents currently in use. */
  #texts: CredentialTexts
  #credentials: Credentials
  /** The host of the advertised URL; null unless that URL has TLS. */
  readonly #host: string | null
  #certifiedHost: string | null
  /** Why the certificate in use fails the clients that an earlier one served, or null. */
  #obstacle: string | null = null
  #expiryWarnedAt = -Infinity
  #timer: NodeJS.Timeout | null = null

  private constructor(options: ReloadingCredentialsOptions, texts: CredentialTexts, credentials: Credentials) {
    this.#options = options
    const { member, url, certifiedHost = null, report } = options
    this.source = new ConfigSource(
      member === null ? 'http_tls' : 'peer_tls',
      (message) => report('warn', message),
      () => this.#obstacle,
    )
    this.#host = url?.startsWith('https:') === true ? new URL(url).hostname.replace(/^\[|\]$/g, '') : null
    this.#certifiedHost = certifiedHost === this.#host ? certifiedHost : null
    this.#texts = texts
    this.#credentials = credentials
    this.#warnOfExpiry()
    this.#checkHost()
  }

  /** Reads the files. Rejects with a CredentialsError if they cannot be used. */
  static async open(options: ReloadingCredentialsOptions): Promise<ReloadingCredentials> {
    const texts = await readAll(options.files)
    const credentials = await readCredentials(options.files, texts, options.member)
    const { rejection } = credentials
    // Dates do not prevent the start, because the remote side checks them against its own clock.
    if (rejection?.isAboutDates === false && options.isRequired) throw new CredentialsError(rejection.message)
    if (rejection !== null) options.report('error', `${rejection.message}: clients and peers will reject it`)
    return new ReloadingCredentials(options, texts, credentials)
  }

  get current(): Credentials {
    return this.#credentials
  }

  /** The advertised host, if the certificate or an earlier one has named it. */
  get certifiedHost(): string | null {
    return this.#certifiedHost
  }

  /** Calls `use` now, and with every new certificate. */
  subscribe(use: (credentials: Credentials) => void): void {
    this.#subscribers.push(use)
    use(this.#credentials)
  }

  start(): void {
    this.#timer ??= setInterval(() => void this.reload(), pollIntervalMs).unref()
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = null
  }

  /** Reads the files and applies them if they have changed and are valid. */
  async reload(): Promise<void> {
    try {
      const texts = await readAll(this.#options.files)
      if (!isSame(texts, this.#texts)) await this.#apply(texts)
      else if (this.#obstacle === null) this.source.accept()
      else this.source.reject(this.#obstacle)
    } catch (error) {
      if (!(error instanceof CredentialsError)) throw error
      this.#reject(error.message)
    }
    this.#warnOfExpiry()
  }

  async #apply(texts: CredentialTexts): Promise<void> {
    const credentials = await readCredentials(this.#options.files, texts, this.#options.member)
    if (credentials.rejection !== null) return this.#reject(credentials.rejection.message)
    const mismatch = this.#hostMismatch(credentials)
    if (mismatch !== null && this.#certifiedHost !== null) return this.#reject(mismatch)
    this.#texts = texts
    this.#credentials = credentials
    this.source.accept()
    this.#expiryWarnedAt = -Infinity
    const until = new Date(credentials.expiresAt).toISOString()
    this.#options.report(
      'info',
      `the new certificate in ${this.#options.files.certificate} is in use; it expires at ${until}`,
    )
    this.#checkHost()
    for (const use of this.#subscribers) use(credentials)
  }

  #checkHost(): void {
    const mismatch = this.#hostMismatch(this.#credentials)
    this.#obstacle = this.#certifiedHost === null ? null : mismatch
    if (mismatch === null) this.#certifiedHost = this.#host
    else if (this.#obstacle === null) this.#options.report('warn', mismatch)
    else this.source.reject(mismatch)
  }

  #hostMismatch({ certificate }: Credentials): string | null {
    const { url, files } = this.#options
    const host = this.#host
    if (host === null || checkServerIdentity(host, certificate.toLegacyObject()) === undefined) return null
    return (
      `this node advertises ${url}, but the certificate in ${files.certificate} does not name ${host}, so clients ` +
      'cannot connect there. Replace the certificate, or set --http-url to one of its names: ' +
      (certificate.subjectAltName ?? certificate.subject)
    )
  }

  #reject(why: string): void {
    this.source.reject(`the TLS files have changed but cannot be used, so the old certificate stays in use: ${why}`)
  }

  #warnOfExpiry(): void {
    const { now, report } = this.#options
    const { expiresAt, firstToExpire } = this.#credentials
    const nowMs = now()
    const leftMs = expiresAt - nowMs
    if (leftMs > expiryWarningMs || nowMs - this.#expiryWarnedAt < dayMs) return
    this.#expiryWarnedAt = nowMs
    const days = Math.floor(leftMs / dayMs)
    if (leftMs > 0) report('warn', `${firstToExpire} expires in ${days} days: replace the file`)
    else report('error', `${firstToExpire} has expired: replace the file`)
  }
}

async function readAll({ certificate, key, authorities }: CredentialFiles): Promise<CredentialTexts> {
  return {
    certificate: await read(certificate),
    key: await read(key),
    authorities: authorities === null ? null : await read(authorities),
  }
}

async function read(file: string): Promise<string> {
  const bytes = await readFile(file).catch((error: unknown) => {
    throw unreadable(file, error)
  })
  const text = decodeUtf8(bytes)
  if (text === null) throw new CredentialsError(`${file} ${whyNotPemText(bytes)}`)
  return text
}

function unreadable(file: string, error: unknown): CredentialsError {
  const code = error instanceof Error && 'code' in error ? String(error.code) : String(error)
  return new CredentialsError(`${file} cannot be read (${code})`)
}

function isSame(a: CredentialTexts, b: CredentialTexts): boolean {
  return a.certificate === b.certificate && a.key === b.key && a.authorities === b.authorities
}
