// Runs Go's tools on the client in clients/go, and builds programs that use it.
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { byFile, edited } from '../edits.ts'
import type { Edit } from '../edits.ts'
import { root } from '../checkout.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export const moduleDirectory = join(root, 'clients/go')
export const guide = readFileSync(join(root, 'docs/guides/go.md'), 'utf8')

// All tools get the same flags, so that Go compiles the standard library only once. `-trimpath` keeps its cache valid
// for a clone at another path. The race detector needs a C compiler, and conda-forge's Go would look for its own.
const environment = {
  GOFLAGS: '-race -trimpath -buildvcs=false',
  CGO_ENABLED: '1',
  CC: 'gcc',
  GOPROXY: 'off',
  GOWORK: 'off',
  GORACE: 'halt_on_error=1',
}

/** For programs whose renewals need the CPU time that the race detector would take. */
export const withoutRaceDetector = { GOFLAGS: '-trimpath -buildvcs=false' }

/** Returns the program's stdout. Rejects with all its output if it fails. */
export async function run(
  [program = '', ...args]: readonly string[],
  cwd = moduleDirectory,
  env: object = {},
): Promise<string> {
  const options = { cwd, env: { ...process.env, ...environment, ...env } }
  const { stdout } = await promisify(execFile)(program, args, options).catch((error: Error & { stdout?: string }) => {
    throw new Error(`${error.message}\n${error.stdout}`)
  })
  return stdout
}

/** Builds a package with some files added or replaced, and returns the program's path. */
export async function build(t: Test, directory: string, files: Readonly<Record<string, string>> = {}): Promise<string> {
  const output = temporaryDirectory(t)
  const replacements = Object.entries(files).map(([path, text], number) => {
    writeFileSync(join(output, `${number}.go`), text)
    return [path, join(output, `${number}.go`)]
  })
  const overlay = join(output, 'overlay.json')
  const program = join(output, 'program')
  writeFileSync(overlay, JSON.stringify({ Replace: Object.fromEntries(replacements) }))
  await run(['go', 'build', '-ldflags=-w', '-overlay', overlay, '-o', program, '.'], directory)
  return program
}

/** Returns the changed files of the client, by their paths. Throws if an edit does not apply. */
export function editedFiles(edits: readonly Edit[]): Record<string, string> {
  return Object.fromEntries(
    [...byFile(edits)].map(([file, own]) => {
      const path = join(moduleDirectory, file)
      return [path, edited(readFileSync(path, 'utf8'), own)]
    }),
  )
}

/** Returns the command of the conformance adapter. A data race ends it. */
export async function buildAdapter(t: Test, edits: readonly Edit[] = []): Promise<string[]> {
  return [
    'env',
    `GORACE=${environment.GORACE}`,
    await build(t, join(moduleDirectory, 'internal/adapter'), editedFiles(edits)),
  ]
}

/** Builds a program in a new project outside the checkout, in which the guide's commands install the client. */
export async function buildProject(t: Test, source: string): Promise<string> {
  const parent = temporaryDirectory(t)
  const project = join(parent, 'project')
  mkdirSync(project)
  symlinkSync(root, join(parent, 'holdfast'))
  writeFileSync(join(project, 'main.go'), source)
  const install = guide.match(/(?<=^\$ ).*/gm) ?? []
  await run(
    ['sh', '-ec', ['go mod init example.invalid/project', ...install, 'rm ../holdfast', 'go build'].join('\n')],
    project,
  )
  return join(project, 'project')
}
