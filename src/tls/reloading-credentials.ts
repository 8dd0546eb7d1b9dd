// Reloads a port's TLS certificate without a restart. The files are polled every second and compared by content,
// because Kubernetes and other tools swap symlinks rather than files. New connections get the new certificate; open
// ones are unaffected. Certificate and key are separate files and may briefly mismatch, in which case the old pair
// stays in use.
import { readFile } from 'node:fs/promises'
import { checkServerIdentity } from 'node:tls'
import { ConfigSource } from '../base/config-source.ts'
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
  #expiryWarnedAt = -Infinity
  #timer: NodeJS.Timeout | null = null

  private constructor(options: ReloadingCredentialsOptions, texts: CredentialTexts, credentials: Credentials) {
    this.#options = options
    this.source = new ConfigSource(options.member === null ? 'http_tls' : 'peer_tls', (message) =>
      options.report('warn', message),
    )
    this.#texts = texts
    this.#credentials = credentials
    this.#warnOfExpiry()
    this.#warnOfOtherHost()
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
      if (isSame(texts, this.#texts)) this.source.accept()
      else await this.#apply(texts)
    } catch (error) {
      if (!(error instanceof CredentialsError)) throw error
      this.#reject(error.message)
    }
    this.#warnOfExpiry()
  }

  async #apply(texts: CredentialTexts): Promise<void> {
    const credentials = await readCredentials(this.#options.files, texts, this.#options.member)
    if (credentials.rejection !== null) return this.#reject(credentials.rejection.message)
    this.#texts = texts
    this.#credentials = credentials
    this.source.accept()
    this.#expiryWarnedAt = -Infinity
    const until = new Date(credentials.expiresAt).toISOString()
    this.#options.report(
      'info',
      `the new certificate in ${this.#options.files.certificate} is in use; it expires at ${until}`,
    )
    this.#warnOfOtherHost()
    for (const use of this.#subscribers) use(credentials)
  }

  /** This is only a warning, because the URL may lead to a proxy with a certificate of its own. */
  #warnOfOtherHost(): void {
    const { url, files, report } = this.#options
    if (url?.startsWith('https:') !== true) return
    const host = new URL(url).hostname.replace(/^\[|\]$/g, '')
    const { certificate } = this.#credentials
    if (checkServerIdentity(host, certificate.toLegacyObject()) === undefined) return
    report(
      'warn',
      `this node advertises ${url}, but the certificate in ${files.certificate} does not name ${host}, so clients ` +
        `cannot connect there. Set --http-url to one of its names: ${certificate.subjectAltName ?? certificate.subject}`,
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
  const read = (file: string): Promise<string> =>
    readFile(file, 'utf8').catch((error: unknown) => {
      throw unreadable(file, error)
    })
  return {
    certificate: await read(certificate),
    key: await read(key),
    authorities: authorities === null ? null : await read(authorities),
  }
}

function unreadable(file: string, error: unknown): CredentialsError {
  const code = error instanceof Error && 'code' in error ? String(error.code) : String(error)
  return new CredentialsError(`${file} cannot be read (${code})`)
}

function isSame(a: CredentialTexts, b: CredentialTexts): boolean {
  return a.certificate === b.certificate && a.key === b.key && a.authorities === b.authorities
}
