// Handles arguments and environment variables that are not UTF-8, such as Latin-1 file names. Node.js replaces their
// bytes with U+FFFD, and cannot pass such bytes to a child. On Linux, /proc still has the originals.
import { isUtf8 } from 'node:buffer'
import { existsSync, readFileSync } from 'node:fs'
import { Failure } from '../common/failures.ts'
import { printable } from '../output/table.ts'
import { isStartedByNpx } from './parent-exit.ts'

/** Returns a command that starts `command`, which is the end of this process's command line, with its original bytes. */
export function withOriginalBytes(command: readonly string[]): readonly string[] {
  const originals = command.some(hasReplacement) ? originalsOf('cmdline')?.slice(-command.length) : undefined
  if (originals === undefined || originals.every((word) => isUtf8(word))) return command
  const words = originals.map((word, index) => (isUtf8(word) ? `"\${${index + 1}}"` : quoteBytes(word)))
  return ['/bin/sh', '-c', `exec ${words.join(' ')}`, 'holdfast', ...command]
}

/** An input whose bytes are lost. */
interface ChangedInput {
  /** Names the input but not its value, which may be a secret. */
  readonly name: string
  /** False for an input that is only passed on to the supervised command. */
  readonly isOwn: boolean
}

/** Throws a Failure if an input of this program is not UTF-8, because two different names could become the same. */
export function rejectChangedInputs(): void {
  const changed = changedInputs().find(({ isOwn }) => isOwn)
  if (changed !== undefined)
    throw new Failure('usage', `${printable(changed.name)} is not valid UTF-8. Nothing was done`)
}

/** Returns a warning for each input whose bytes are lost. */
export function encodingWarnings(): readonly string[] {
  return changedInputs().map(
    ({ name }) => `${printable(name)} is not valid UTF-8, so its invalid bytes were replaced with U+FFFD`,
  )
}

/** Without the original bytes, every U+FFFD counts as a replacement. */
function changedInputs(): readonly ChangedInput[] {
  const args = process.argv.slice(2)
  const runsCommand = /^(?:run|elect|schedule|work|file update) /.test(args.join(' ')) && args.includes('--')
  const commandAt = runsCommand ? args.indexOf('--') + 1 : args.length
  const changedArguments = args.flatMap((word, index) => {
    if (!hasReplacement(word)) return []
    const isOwn = index < commandAt
    const original = originalsOf('cmdline')?.at(index - args.length)
    const isKept = original !== undefined && (isUtf8(original) || !isOwn)
    return isKept ? [] : [{ name: `argument ${index + 1}`, isOwn }]
  })
  const changedVariables = Object.entries(process.env).flatMap(([name, value = '']) => {
    const isOwn = name.startsWith('HOLDFAST_')
    if (!hasReplacement(value) || !(isOwn || runsCommand)) return []
    const isKept = originalsOf('environ')?.some((entry) => entry.equals(Buffer.from(`${name}=${value}`)))
    return isKept === true ? [] : [{ name: `the environment variable ${name}`, isOwn }]
  })
  return [...changedArguments, ...changedVariables]
}

function hasReplacement(text: string): boolean {
  return text.includes('\ufffd')
}

function originalsOf(file: 'cmdline' | 'environ'): readonly Buffer[] | undefined {
  const path = `/proc/self/${file}`
  // `node --title` overwrites the command line, and npx, which is a Node.js program, has already replaced the bytes.
  if (!existsSync(path) || process.title !== process.argv0 || isStartedByNpx()) return undefined
  const words = readFileSync(path, 'latin1').split('\0').slice(0, -1)
  return words.map((word) => Buffer.from(word, 'latin1'))
}

/** Returns a shell word in ASCII that expands to exactly these bytes. */
function quoteBytes(bytes: Buffer): string {
  const quoted = bytes.toString('latin1').replaceAll(/['\u0080-\u00ff]+/g, (run) => {
    const escapes = [...Buffer.from(run, 'latin1')].map((byte) => `\\${byte.toString(8)}`)
    return `'"$(printf '${escapes.join('')}')"'`
  })
  return `'${quoted}'`
}
