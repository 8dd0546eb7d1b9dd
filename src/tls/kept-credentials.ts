// Reloads a port's TLS certificate without a restart. The files are polled every second and compared by content,
// because Kubernetes and other tools swap symlinks rather than files. New connections get the new certificate; open
// ones are unaffected. Certificate and key are separate files and may briefly mismatch, in which case the old pair
// stays in use.
import { readFile } from 'node:fs/promises'
import { CredentialsError, readCredentials } from './certificates.ts'
import type { Credentials, CredentialTexts } from './certificates.ts'
import type { CredentialFiles } from './flags.ts'

const lookEveryMs = 1000
const dayMs = 86_400_000
/** How long before a certificate expires the daily warnings begin. */
const noticeMs = 30 * dayMs

export interface KeptCredentialsSetup {
  readonly files: CredentialFiles
  /** The node ID that a peer certificate must name; null for the HTTP port. */
  readonly member: string | null
  /** Milliseconds since 1970. */
  readonly now: () => number
  readonly report: (level: 'info' | 'warn' | 'error', message: string) => void
}

export class KeptCredentials {
  readonly #setup: KeptCredentialsSetup
  readonly #users: ((credentials: Credentials) => void)[] = []
  /** The file contents currently in use. */
  #texts: CredentialTexts
  #credentials: Credentials
  #complaint = ''
  #remindedAt = -Infinity
  #timer: NodeJS.Timeout | null = null

  private constructor(setup: KeptCredentialsSetup, texts: CredentialTexts) {
    this.#setup = setup
    this.#texts = texts
    this.#credentials = this.#read(texts)
    const { whyNotNow } = this.#credentials
    // Log an invalid validity period but start anyway, because the remote side checks it against its own clock.
    if (whyNotNow !== null) setup.report('error', `${whyNotNow}: others refuse it`)
    this.#remind()
  }

  /** Reads the files. Rejects with a CredentialsError if they cannot be used. */
  static async open(setup: KeptCredentialsSetup): Promise<KeptCredentials> {
    return new KeptCredentials(setup, await readAll(setup.files))
  }

  get current(): Credentials {
    return this.#credentials
  }

  /** Calls `use` now, and with every new certificate. */
  provide(use: (credentials: Credentials) => void): void {
    this.#users.push(use)
    use(this.#credentials)
  }

  start(): void {
    this.#timer ??= setInterval(() => void this.look(), lookEveryMs).unref()
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = null
  }

  /** Reads the files and applies them if they have changed and are valid. */
  async look(): Promise<void> {
    try {
      const texts = await readAll(this.#setup.files)
      if (isSame(texts, this.#texts)) this.#complaint = ''
      else this.#take(texts)
    } catch (error) {
      if (!(error instanceof CredentialsError)) throw error
      this.#complain(error.message)
    }
    this.#remind()
  }

  #take(texts: CredentialTexts): void {
    const credentials = this.#read(texts)
    if (credentials.whyNotNow !== null) return this.#complain(credentials.whyNotNow)
    this.#texts = texts
    this.#credentials = credentials
    this.#complaint = ''
    this.#remindedAt = -Infinity
    const until = new Date(credentials.expiresAt).toISOString()
    this.#setup.report(
      'info',
      `the new certificate in ${this.#setup.files.certificate} is in use; it expires at ${until}`,
    )
    for (const use of this.#users) use(credentials)
  }

  #read(texts: CredentialTexts): Credentials {
    const { files, member, now } = this.#setup
    return readCredentials(files, texts, { member, nowMs: now() })
  }

  #complain(why: string): void {
    if (why === this.#complaint) return
    this.#complaint = why
    this.#setup.report('warn', `the files for TLS have changed, and the old certificate stays in use: ${why}`)
  }

  #remind(): void {
    const { files, now, report } = this.#setup
    const nowMs = now()
    const leftMs = this.#credentials.expiresAt - nowMs
    if (leftMs > noticeMs || nowMs - this.#remindedAt < dayMs) return
    this.#remindedAt = nowMs
    const days = Math.floor(leftMs / dayMs)
    if (leftMs > 0) report('warn', `the certificate in ${files.certificate} expires in ${days} days: replace the file`)
    else report('error', `the certificate in ${files.certificate} has expired: replace the file`)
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
