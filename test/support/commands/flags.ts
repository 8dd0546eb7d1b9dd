// Flag parsing for developer commands. `--help` prints the comment at the top of the command's file, and an invalid
// flag gives a one-line error.
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import type { ParseArgsConfig } from 'node:util'

/** Like `parseArgs`, for the command whose `import.meta.url` is `module`. `--help` ends with `moreHelp`. */
export function readFlags<Config extends ParseArgsConfig>(
  module: string,
  config: Config,
  moreHelp: readonly string[] = [],
): ReturnType<typeof parseArgs<Config>> {
  if (process.argv.includes('--help') || process.argv.includes('-h')) {
    process.stdout.write(openingOf(module) + moreHelp.map((line) => `${line}\n`).join(''))
    process.exit(0)
  }
  try {
    return parseArgs(config)
  } catch (error) {
    return endWith(error instanceof Error ? error.message : String(error))
  }
}

/** Exits with a usage error unless the condition holds. */
export function checkFlag(isRight: boolean, message: string): asserts isRight {
  if (!isRight) endWith(message)
}

function endWith(message: string): never {
  process.stderr.write(`${message}. --help lists all flags\n`)
  process.exit(2)
}

function openingOf(module: string): string {
  const source = readFileSync(new URL(module), 'utf8')
  const [opening = ''] = /^(\/\/.*\n)+/.exec(source) ?? []
  return opening.replaceAll(/^\/\/ ?/gm, '')
}
