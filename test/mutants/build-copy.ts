// A copy of the build, in which tests run against one mutant at a time. It is in a git-ignored directory. The other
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
import { root } from '../support/compiled.ts'
import { groupOf } from './groups.ts'
import { byFile, compiledPath, edited } from './mutant.ts'
import type { Edit } from './mutant.ts'

const omitted = /\/(node_modules|__pycache__|\.\w+_cache)$|^build\/.*\.d\.ts$/
/** The renewal thread runs a bundle of modules from these directories, which the build embeds in `workerText`. */
const workerSources = /^src\/(base|client|tls)\//
const workerText = 'build/src/client/renewal/worker-text.js'

export class BuildCopy implements Disposable {
  readonly root: string
  /** The entries that are still symbolic links. */
  readonly #links = new Set(readdirSync(root).filter((name) => name !== 'build' && !name.startsWith('.')))
  #edits: readonly Edit[] = []
  /** Whether the bundles contain the edits. */
  #isBundled = false
  /** Whether the code of the renewal thread contains the edits. */
  #isEmbedded = false
  /** The `before` steps of suites that have run here. */
  readonly #steps = new Map<unknown, Promise<void>>()

  constructor() {
    mkdirSync(join(root, '.holdfast'), { recursive: true })
    this.root = mkdtempSync(join(root, '.holdfast/mutant-'))
    process.once('exit', this.#remove)
    for (const name of this.#links) symlinkSync(join(root, name), join(this.root, name))
    this.#copyBuild()
    this.#detach('scripts')
    // The copy is already built, and must never reinstall the shared packages.
    writeFileSync(join(this.root, 'scripts/setup.mjs'), '')
  }

  /** Replaces the previous edits with these. */
  apply(edits: readonly Edit[]): void {
    if (this.#steps.size > 0) this.#copyBuild()
    else if (this.#isBundled) this.#copy('build/bundled')
    if (this.#isEmbedded) this.#restore(workerText)
    this.#isBundled = false
    this.#isEmbedded = false
    this.#steps.clear()
    for (const { file } of this.#edits) this.#restore(compiledPath(file))
    this.#edits = edits
    for (const [file, ofFile] of byFile(edits)) {
      this.#detach(compiledPath(file))
      const path = join(this.root, compiledPath(file))
      writeFileSync(path, edited(readFileSync(path, 'utf8'), ofFile))
    }
  }

  /** Builds what a test file runs besides the compiled modules: the renewal thread, the bundles, or its suite's tarballs. */
  async prepare(test: string): Promise<void> {
    const { phase, before } = groupOf(test)
    await this.#embedWorker()
    if (phase !== 'in-process') await this.bundle()
    if (before === undefined) return
    // npm packs no symbolic links.
    for (const name of this.#links) if (name !== 'node_modules') this.#detach(name)
    const call = `(await import('./scripts/test/files.mjs')).groupsOf(['${test}'])[0].before()`
    if (!this.#steps.has(before)) this.#steps.set(before, this.#evaluate(call))
    await this.#steps.get(before)
  }

  /** Nodes and the CLI run from bundles of the sources, so the mutated text stands in for its source meanwhile. */
  async bundle(): Promise<void> {
    const sources = this.#edits.map(({ file }) => file).filter((file) => file.endsWith('.ts'))
    const bundles = `(await import('./scripts/pack/program-bundles.mjs'))`
    // On Node.js 20, the code caches of the original are stale in a copy.
    if (sources.length === 0) return this.#evaluate(`${bundles}.writeCodeCaches('.')`)
    if (this.#isBundled) return
    this.#isBundled = true
    this.#detach('src')
    for (const source of sources) {
      const text = readFileSync(join(this.root, compiledPath(source)), 'utf8')
      writeFileSync(join(this.root, source), text.replaceAll(/((?:from |import[ (])['"]\.[^'"]*)\.js/g, '$1.ts'))
    }
    await this.#evaluate(`${bundles}.bundlePrograms()`)
    for (const source of sources) this.#restore(source)
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#remove)
    this.#remove()
  }

  readonly #remove = (): void => rmSync(this.root, { recursive: true, force: true })

  async #embedWorker(): Promise<void> {
    if (this.#isEmbedded || !this.#edits.some(({ file }) => workerSources.test(file))) return
    this.#isEmbedded = true
    await this.#evaluate(`(await import('./scripts/pack/worker-text.mjs')).writeWorkerText('build/src/client')`)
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
    for (const part of ['src', 'test', 'bench', 'bundled']) this.#copy(`build/${part}`)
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
