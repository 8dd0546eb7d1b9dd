// Checks the syntax of JSON that people edit, and finds the line of every value. `JSON.parse` cannot do this: it keeps
// the last of two equal names silently, and its errors often lack a position and quote the text, which may be a secret.

export interface JsonOutline {
  /** The line of each value by its path, such as `.identities.ann.keys[0]`. The path of the root is empty. */
  readonly lines: ReadonlyMap<string, number>
  /** The first name that an object has twice. */
  readonly duplicate: { readonly path: string; readonly line: number; readonly firstLine: number } | null
}

export class JsonSyntaxError extends Error {
  override readonly name = 'JsonSyntaxError'
}

const depthMax = 32
const space = /[ \t\r\n]*/y
// oxlint-disable-next-line no-control-regex -- JSON forbids these characters in strings.
const string = /"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})[^"\\\0-\x1f]*)*"/y
const literal = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y

/** Common mistakes, by how the text continues where it stops being JSON. */
const mistakes: readonly (readonly [RegExp, string])[] = [
  [/^$/, 'the text ends too early'],
  [/^(?:\/[/*]|#)/, 'comments are not allowed'],
  [/^['\u2018\u2019\u201c-\u201e]/, 'use straight double quotes'],
  [/^(?:True|TRUE|False|FALSE)/, 'write true and false in lower case'],
  [/^(?:<{7}|={7}|>{7})/, 'a merge conflict is unresolved'],
]

/** Throws JsonSyntaxError, whose message starts with the line. */
export function outlineJson(text: string): JsonOutline {
  const scanner = new Scanner(text)
  scanner.value('', 0)
  scanner.end()
  return scanner
}

class Scanner implements JsonOutline {
  readonly lines = new Map<string, number>()
  duplicate: JsonOutline['duplicate'] = null
  readonly #text: string
  #position = 0
  #line = 1

  constructor(text: string) {
    this.#text = text
    this.#advance(0)
  }

  value(path: string, depth: number): void {
    if (depth > depthMax) throw new JsonSyntaxError(`line ${this.#line}: values are nested too deeply`)
    this.lines.set(path, this.#line)
    if (this.#skip('[')) this.#items(']', (index) => this.value(`${path}[${index}]`, depth + 1))
    else if (this.#skip('{')) this.#fields(path, depth)
    else if ((this.#take(string) ?? this.#take(literal)) === null)
      this.#fail(this.#text[this.#position] === '"' ? 'a closing quote, and only valid escapes' : 'a value')
  }

  end(): void {
    if (this.#position < this.#text.length) this.#fail('the end of the text')
  }

  #fields(path: string, depth: number): void {
    const seen = new Map<string, number>()
    this.#items('}', () => {
      const line = this.#line
      const name: string = JSON.parse(this.#take(string) ?? this.#fail('a name in double quotes'))
      const firstLine = seen.get(name)
      if (firstLine !== undefined) this.duplicate ??= { path: `${path}.${name}`, line, firstLine }
      seen.set(name, line)
      if (!this.#skip(':')) this.#fail('a colon')
      this.value(`${path}.${name}`, depth + 1)
    })
  }

  #items(close: string, item: (index: number) => void): void {
    if (this.#skip(close)) return
    for (let index = 0; ; index++) {
      item(index)
      if (this.#skip(close)) return
      const line = this.#line
      if (!this.#skip(',')) this.#fail(`a comma or ${close}`)
      if (this.#skip(close)) throw new JsonSyntaxError(`line ${line}: remove the comma before ${close}`)
    }
  }

  #skip(character: string): boolean {
    const isNext = this.#text[this.#position] === character
    if (isNext) this.#advance(1)
    return isNext
  }

  #take(token: RegExp): string | null {
    token.lastIndex = this.#position
    const found = token.exec(this.#text)?.[0] ?? null
    if (found !== null) this.#advance(found.length)
    return found
  }

  /** Moves past a token and the white space after it. */
  #advance(length: number): void {
    space.lastIndex = this.#position + length
    const skipped = space.exec(this.#text)?.[0] ?? ''
    this.#position = space.lastIndex
    this.#line += skipped.split('\n').length - 1
  }

  #fail(expected: string): never {
    const rest = this.#text.slice(this.#position, this.#position + 10)
    const cause = mistakes.find(([pattern]) => pattern.test(rest))?.[1] ?? `expected ${expected}`
    throw new JsonSyntaxError(`line ${this.#line}: ${cause}`)
  }
}
