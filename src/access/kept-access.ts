// Polls the access file and applies changes without a restart. As with certificates, it compares the content, not the
// mtime or inode. If the file is unreadable or invalid, the previous policy stays in force.
import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { AccessFileError, parseAccessFile } from './access-file.ts'
import { Access } from './access.ts'
import type { AccessFlags } from './flags.ts'
import type { AccessParts } from './issuer-keys.ts'

/** Short enough for a key revocation to take full effect within a second. */
const lookEveryMs = 250

type KeptAccessSetup = AccessFlags & Pick<AccessParts, 'now' | 'report'>

export class KeptAccess {
  readonly access: Access
  readonly #setup: KeptAccessSetup
  /** The text that was last read, even if it was invalid. */
  #text: string | null
  #complaint = ''

  private constructor(setup: KeptAccessSetup, text: string) {
    this.access = new Access(setup.mode, parseAccessFile(text), { folder: dirname(setup.file), ...setup })
    this.#setup = setup
    this.#text = text
  }

  /** Rejects with AccessFileError. */
  static async open(setup: KeptAccessSetup): Promise<KeptAccess> {
    try {
      return new KeptAccess(setup, await read(setup.file))
    } catch (error) {
      if (!(error instanceof AccessFileError)) throw error
      throw new AccessFileError(`the access file ${setup.file} cannot be used: ${error.message}`)
    }
  }

  /** Starts polling. The timer does not keep the process alive. */
  start(): void {
    // Not awaited: a slow JWT issuer must not delay a key revocation.
    void this.access.tokens.look()
    setTimeout(() => void this.look().then(() => this.start()), lookEveryMs).unref()
  }

  /** Reads the file and applies it if it has changed and is valid. */
  async look(): Promise<void> {
    const { file, report } = this.#setup
    const before = this.#text
    try {
      this.#text = null
      this.#text = await read(file)
      if (this.#text === before) return
      this.access.use(parseAccessFile(this.#text))
      this.#complaint = ''
      report('info', `the access file ${file} was read again and is in use; its digest is ${this.access.digest}`)
    } catch (error) {
      if (!(error instanceof AccessFileError)) throw error
      if (error.message !== this.#complaint)
        report(
          'warn',
          `the access file ${file} cannot be used, and its former content stays in force: ${error.message}`,
        )
      this.#complaint = error.message
    }
  }
}

function read(file: string): Promise<string> {
  return readFile(file, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
    throw new AccessFileError(`it cannot be read (${code})`)
  })
}
