// The access file for as long as the process lives. As with certificates its content is compared, not its time or its
// inode. A file that cannot be used changes nothing: it neither opens the node nor shuts everybody out.
import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { AccessFileError, parseAccessFile } from './access-file.ts'
import { Access } from './access.ts'
import type { AccessFlags } from './flags.ts'
import type { AccessParts } from './issuer-keys.ts'

/** Leaves most of a second for what follows from a revocation. */
const lookEveryMs = 250

type KeptAccessSetup = AccessFlags & Omit<AccessParts, 'folder'>

export class KeptAccess {
  readonly access: Access
  readonly #setup: KeptAccessSetup
  /** As last read, whether or not it could be used. */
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

  /** Looks again and again, without keeping the process alive. */
  start(): void {
    // An issuer that is slow to answer must not delay a revocation.
    void this.access.tokens.look()
    setTimeout(() => void this.look().then(() => this.start()), lookEveryMs).unref()
  }

  /** Takes what the file contains now if it is new and can be used. */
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
