// Checks the syntax of JSON that people edit, and finds the line of every value. `JSON.parse` cannot do this: it keeps
// the last of two equal names silently, and its errors often lack a position and quote the text, which may be a secret.
import { printParseErrorCode, visit } from 'jsonc-parser'
import type { JSONPath } from 'jsonc-parser'

export interface JsonOutline {
  /** The line of each value by its path, such as `.identities.ann.keys[0]`. The path of the root is empty. */
  readonly lines: ReadonlyMap<string, number>
  /** The first name that an object has twice. */
  readonly duplicate: { readonly path: string; readonly line: number; readonly firstLine: number } | null
}

export class JsonSyntaxError extends Error {
  override readonly name = 'JsonSyntaxError'
}

/** The parser is recursive, and would otherwise overflow the stack. */
const depthMax = 32

/** Common mistakes, by how the text continues where it stops being JSON. */
const mistakes: readonly (readonly [RegExp, string])[] = [
  [/^$/, 'the text ends too early'],
  [/^(?:\/[/*]|#)/, 'comments are not allowed'],
  [/^['\u2018\u2019\u201c-\u201e]/, 'use straight double quotes'],
  [/^(?:True|TRUE|False|FALSE)/, 'write true and false in lower case'],
  [/^(?:<{7}|={7}|>{7})/, 'a merge conflict is unresolved'],
  [/^[^\S \t\r\n]/, 'replace the invisible character, such as a no-break space, with a space'],
]

/** Throws JsonSyntaxError, whose message starts with the line. */
export function outlineJson(text: string): JsonOutline {
  const lines = new Map<string, number>()
  // Names can contain dots, so different values can have the same text as their path.
  const linesBySegments = new Map<string, number>()
  let duplicate: JsonOutline['duplicate'] = null

  function onValue(
    _offset: number,
    _length: number,
    lineIndex: number,
    _column: number,
    getPath: () => JSONPath,
  ): void {
    const line = lineIndex + 1
    const segments = getPath()
    if (segments.length > depthMax) throw new JsonSyntaxError(`line ${line}: values are nested too deeply`)
    const path = segments.map((segment) => (typeof segment === 'number' ? `[${segment}]` : `.${segment}`)).join('')
    const key = JSON.stringify(segments)
    const firstLine = linesBySegments.get(key)
    if (firstLine !== undefined) duplicate ??= { path, line, firstLine }
    linesBySegments.set(key, line)
    lines.set(path, line)
  }

  visit(
    text,
    {
      onObjectBegin: onValue,
      onArrayBegin: onValue,
      onLiteralValue: (_value, ...position) => onValue(...position),
      onError(code, offset, _length, lineIndex) {
        const cause = mistakeAt(text, offset) ?? asWords(printParseErrorCode(code))
        throw new JsonSyntaxError(`line ${lineIndex + 1}: ${cause}`)
      },
    },
    { disallowComments: true },
  )
  return { lines, duplicate }
}

function mistakeAt(text: string, offset: number): string | null {
  const rest = text.slice(offset)
  if (/^[}\]]/.test(rest) && text.slice(0, offset).trimEnd().endsWith(',')) return `remove the comma before ${rest[0]}`
  return mistakes.find(([pattern]) => pattern.test(rest))?.[1] ?? null
}

/** Turns `CommaExpected` into `comma expected`. */
function asWords(name: string): string {
  return name.replaceAll(/\B[A-Z]/g, ' $&').toLowerCase()
}
