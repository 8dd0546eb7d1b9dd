// A copy of the source and the build, in which tests run against one mutant at a time. It is in a git-ignored directory. The other
// entries of the repository are symbolic links until a mutant or a build step needs a copy of them.
import { execFile } from 'node:child_process'
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build, root } from '../../support/checkout.ts'
import { groupOf } from './groups.ts'
import { byFile, edited } from '../../support/edits.ts'
import type { Edit } from '../../support/edits.ts'

const omitted = /\/(node_modules|__pycache__|\.\w+_cache)$|^build\/.*\.d\.ts$/

export class BuildCopy implements Disposable {
  readonly root: string
  /** The entries that are still symbolic links. */
  readonly #links = new Set(readdirSync(root).filter((name) => name !== 'build' && !name.startsWith('.')))
  #edits: readonly Edit[] = []
  /** Whether the modules in `build/src` contain the edits. */
  #isCompiled = false
  /** Whether the bundles contain the edits. */
  #isBundled = false
  /** The `before` steps of suites that have run here. */
  readonly #steps = new Map<unknown, Promise<void>>()

  constructor() {
    build()
    mkdirSync(join(root, '.holdfast'), { recursive: true })
    this.root = mkdtempSync(join(root, '.holdfast/mutant-'))
    process.once('exit', this.#remove)
    for (const name of this.#links) symlinkSync(join(root, name), join(this.root, name))
    this.#copyBuild()
    // Node.js follows symbolic links, so a linked module would import the original files.
    for (const name of ['src', 'test', 'bench', 'scripts']) this.#detach(name)
    // The copy is already built, and must never reinstall the shared packages.
    writeFileSync(join(this.root, 'scripts/setup.mjs'), '')
  }

  /** Replaces the previous edits with these. */
  apply(edits: readonly Edit[]): void {
    if (this.#isCompiled || this.#steps.size > 0) this.#copyBuild()
    this.#isCompiled = false
    this.#isBundled = false
    this.#steps.clear()
    for (const { file } of this.#edits) this.#restore(file)
    this.#edits = edits
    for (const [file, ofFile] of byFile(edits)) {
      this.#detach(file)
      const path = join(this.root, file)
      writeFileSync(path, edited(readFileSync(path, 'utf8'), ofFile))
    }
  }

  /** Builds what a test file runs besides the source: the package's modules, the bundles, or its suite's tarballs. */
  async prepare(test: string): Promise<void> {
    const { phase, before } = groupOf(test)
    await this.#compile()
    if (phase !== 'in-process') await this.bundle()
    if (before === undefined) return
    // npm packs no symbolic links.
    for (const name of this.#links) if (name !== 'node_modules') this.#detach(name)
    const call = `(await import('./scripts/test/files.mjs')).groupsOf(['${test}'])[0].before()`
    if (!this.#steps.has(before)) this.#steps.set(before, this.#evaluate(call))
    await this.#steps.get(before)
  }

  /** Rebuilds the bundles, from which nodes and the CLI run. */
  async bundle(): Promise<void> {
    if (this.#isBundled || this.#editedSources().length === 0) return
    this.#isBundled = true
    await this.#compile()
    await this.#evaluate(`(await import('./scripts/pack/program-bundles.mjs')).bundlePrograms()`)
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#remove)
    this.#remove()
  }

  readonly #remove = (): void => rmSync(this.root, { recursive: true, force: true })

  #editedSources(): readonly string[] {
    return [...byFile(this.#edits).keys()].filter((file) => /^src\/.*\.ts$/.test(file))
  }

  async #compile(): Promise<void> {
    const sources = this.#editedSources()
    if (this.#isCompiled || sources.length === 0) return
    this.#isCompiled = true
    await this.#evaluate(`(await import('./scripts/pack/modules.mjs')).compileModules(${JSON.stringify(sources)})`)
  }

  async #evaluate(call: string): Promise<void> {
    await promisify(execFile)(process.execPath, ['--input-type=module', '-e', `await ${call}`], { cwd: this.root })
  }

  /** Replaces the link above a path with a copy, so that writing to the path leaves the original alone. */
  #detach(path: string): void {
    const [name = ''] = path.split('/')
    if (!this.#links.delete(name)) return
    unlinkSync(join(this.root, name))
    if (statSync(join(root, name)).isDirectory()) this.#copy(name)
    else this.#restore(name)
  }

  #copyBuild(): void {
    rmSync(join(this.root, 'build'), { recursive: true, force: true })
    for (const part of ['src', 'bundled']) this.#copy(`build/${part}`)
  }

  #copy(directory: string): void {
    mkdirSync(join(this.root, directory), { recursive: true })
    for (const entry of readdirSync(join(root, directory), { withFileTypes: true })) {
      const path = join(directory, entry.name)
      if (omitted.test(path)) continue
      if (entry.isDirectory()) this.#copy(path)
      else this.#restore(path)
    }
  }

  #restore(path: string): void {
    copyFileSync(join(root, path), join(this.root, path))
  }
}
