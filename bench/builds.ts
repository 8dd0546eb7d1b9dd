// The builds of Holdfast that a benchmark compares: this checkout, and those named by `--build`.
import { existsSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { checkFlag } from '../test/support/commands/flags.ts'
import { root } from '../test/support/checkout.ts'

export interface Build {
  /** The name under which its results are reported. */
  readonly name: string
  /** The root of the checkout. */
  readonly directory: string
}

export const thisBuild: Build = { name: 'Holdfast', directory: root }

/** Returns the build in another checkout. Exits with a usage error if there is none. */
export function buildIn(checkout: string): Build {
  const directory = resolve(checkout)
  const build = { name: `Holdfast (${basename(directory)})`, directory }
  checkFlag(existsSync(compiledFile(build, 'main.js')), `${directory} is not a built checkout of Holdfast`)
  return build
}

export function isOfOtherBuild(load: string): boolean {
  return load.includes(`${thisBuild.name} (`)
}

/** Returns the path of a compiled source file, such as `cli/main.js`. */
export function compiledFile({ directory }: Build, file: string): string {
  return join(directory, 'build', 'src', file)
}
