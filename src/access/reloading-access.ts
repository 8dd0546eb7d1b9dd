// Polls the access file and applies changes without a restart. As with certificates, it compares the content, not the
// mtime or inode. If the file is unreadable or invalid, the previous policy stays in use.
import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { accessSettings, ConfigSource } from '../base/config-source.ts'
import { AccessFileError, decodeAccessFile, parseAccessFile } from './access-file.ts'
import type { AccessFile } from './access-file.ts'
import { Access } from './access.ts'
import { allKeys, isValidAt, revokedKeyIds } from './edits.ts'
import type { AccessFlags } from './flags.ts'
import type { AccessDeps } from './issuer-keys.ts'
import { policyWarnings } from './policy-warnings.ts'
import { replicatedPart } from './replicated-document.ts'

/** Short enough for a key revocation to take full effect within a second. */
const pollIntervalMs = 250

type ReloadingAccessOptions = AccessFlags & Pick<AccessDeps, 'now' | 'report'>

export class ReloadingAccess {
  readonly access: Access
  readonly #options: ReloadingAccessOptions
  /** The text that was last read, even if it was invalid. */
  #text: string | null
  /** The content at startup, or the last one that was in effect before the identities were replicated. */
  #baseline: AccessFile
  /** The current content; null while it is invalid. */
  #parsed: AccessFile | null
  readonly #source: ConfigSource

  private constructor(options: ReloadingAccessOptions, text: string) {
    const { file, mode, report } = options
    this.#options = options
    this.#text = text
    this.#source = new ConfigSource('access_file', (message) => report('warn', message))
    const parsed = this.#parse(text)
    this.access = new Access(mode, parsed, { directory: dirname(file), ...options })
    this.#baseline = parsed
    this.#parsed = parsed
    this.#publishSettings()
    this.access.onChange(({ cause }) => {
      this.#publishSettings()
      if (cause === 'file') return
      report('info', `revision ${this.access.revision} of the replicated identities is in use, not those in ${file}`)
      this.#acceptUnlessIgnored()
    })
  }

  /** The access file, and the keys of its issuers. */
  get sources(): readonly ConfigSource[] {
    return [this.#source, ...this.access.jwts.sources]
  }

  /** Rejects with AccessFileError. */
  static async open(options: ReloadingAccessOptions): Promise<ReloadingAccess> {
    try {
      return new ReloadingAccess(options, await read(options.file))
    } catch (error) {
      if (!(error instanceof AccessFileError)) throw error
      throw new AccessFileError(`the access file ${options.file} cannot be used: ${error.message}`)
    }
  }

  /** Starts polling. The timer does not keep the process alive. */
  start(): void {
    // Not awaited: a slow JWT issuer must not delay a key revocation.
    void this.access.jwts.refreshKeys()
    setTimeout(() => void this.reload().then(() => this.start()), pollIntervalMs).unref()
  }

  /** Reads the file and applies it if it has changed and is valid. */
  async reload(): Promise<void> {
    const { file, report } = this.#options
    const before = this.#text
    try {
      this.#text = null
      this.#text = await read(file)
      if (this.#text === before) return
      const parsed = this.#parse(this.#text)
      this.access.update(parsed)
      this.#parsed = parsed
      if (this.access.revision === 0) this.#baseline = parsed
      if (!this.#acceptUnlessIgnored()) return
      report('info', `the access file ${file} was read again and is in use; its digest is ${this.access.digest}`)
    } catch (error) {
      if (!(error instanceof AccessFileError)) throw error
      this.#parsed = null
      this.#source.reject(
        `the access file ${file} cannot be used, so its previous content stays in effect: ${error.message}`,
      )
    }
  }

  /** An operator who edits the file out of habit must learn that the cluster ignores it. Returns whether the file is fine. */
  #acceptUnlessIgnored(): boolean {
    const ignored = this.#parsed === null ? null : this.#ignoredEdit(this.#parsed)
    if (ignored !== null) this.#source.reject(`in the access file ${this.#options.file}, ${ignored}`)
    else if (this.#parsed !== null) this.#source.accept()
    return ignored === null
  }

  /** A revocation is recognized even after a restart, when any other edit looks like an old copy of the file. */
  #ignoredEdit(file: AccessFile): string | null {
    const { document, revision } = this.access
    if (revision === 0) return null
    const because = 'because the cluster replicates its identities'
    const revoked = revokedKeyIds(file)
    const valid = allKeys(document).find((key) => revoked.has(key.id) && isValidAt(key, this.#options.now()))
    if (valid !== undefined)
      return `the key ${valid.id} is revoked, but only at this node, ${because}. Run \`holdfast identity revoke ${valid.id}\``
    const harmless = [this.#baseline, document, { identities: {} }]
    if (harmless.some((each) => isDeepStrictEqual(replicatedPart(each), replicatedPart(file)))) return null
    return `the identities have changed, but that has no effect, ${because}. Make the change with \`holdfast identity\`, or undo it in the file`
  }

  /** Once the identities are replicated, the files of the nodes may differ. */
  #publishSettings(): void {
    const { mode, revision, digest } = this.access
    this.#source.sharedSettings = accessSettings({ mode, digest: revision === 0 ? digest : 'replicated' })
  }

  #parse(text: string): AccessFile {
    const { file, report } = this.#options
    const parsed = parseAccessFile(text)
    const { emergencyKey } = parsed
    if (emergencyKey !== undefined && isValidAt(emergencyKey, this.#options.now()))
      report(
        'warn',
        `the emergency key ${emergencyKey.id} in ${file} is an administrator until ${emergencyKey.expires}`,
      )
    for (const warning of policyWarnings(parsed)) report('warn', `in the access file ${file}, ${warning}`)
    return parsed
  }
}

function read(file: string): Promise<string> {
  return readFile(file).then(decodeAccessFile, ({ code }: NodeJS.ErrnoException) => {
    throw new AccessFileError(`it cannot be read (${code})`)
  })
}
