// Handles arguments and environment variables that are not UTF-8, such as Latin-1 file names. Node.js replaces their
// bytes with U+FFFD, and cannot pass such bytes to a child. On Linux, /proc still has the originals.
import { isUtf8 } from 'node:buffer'
import { existsSync, readFileSync } from 'node:fs'

/** Returns a command that starts `command`, which is the end of this process's command line, with its original bytes. */
export function withOriginalBytes(command: readonly string[]): readonly string[] {
  const originals = command.some(hasReplacement) ? originalsOf('cmdline')?.slice(-command.length) : undefined
  if (originals === undefined || originals.every((word) => isUtf8(word))) return command
  const words = originals.map((word, index) => (isUtf8(word) ? `"\${${index + 1}}"` : quoteBytes(word)))
  return ['/bin/sh', '-c', `exec ${words.join(' ')}`, 'holdfast', ...command]
}

/** Returns a warning for each input whose bytes are lost. Values are left out, because they may be secrets. */
export function encodingWarnings(): readonly string[] {
  const args = process.argv.slice(2)
  const commandAt = ['run', 'elect', 'schedule', 'work', 'file'].includes(args[0] ?? '') ? args.indexOf('--') + 1 : 0
  const changedArguments = args.flatMap((word, index) => {
    if (!hasReplacement(word)) return []
    const original = originalsOf('cmdline')?.at(index - args.length)
    const isKept = original !== undefined && (isUtf8(original) || (commandAt > 0 && index > commandAt))
    return isKept ? [] : [`argument ${index + 1}`]
  })
  const changedVariables = Object.entries(process.env).flatMap(([name, value = '']) => {
    if (!hasReplacement(value) || (commandAt === 0 && !name.startsWith('HOLDFAST_'))) return []
    const isKept = originalsOf('environ')?.some((entry) => entry.equals(Buffer.from(`${name}=${value}`)))
    return isKept === true ? [] : [`the environment variable ${name}`]
  })
  return [...changedArguments, ...changedVariables].map(
    (input) => `${input} is not valid UTF-8, so its invalid bytes were replaced with U+FFFD`,
  )
}

function hasReplacement(text: string): boolean {
  return text.includes('\ufffd')
}

function originalsOf(file: 'cmdline' | 'environ'): readonly Buffer[] | undefined {
  const path = `/proc/self/${file}`
  // `node --title` overwrites the command line.
  if (!existsSync(path) || process.title !== process.argv0) return undefined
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
