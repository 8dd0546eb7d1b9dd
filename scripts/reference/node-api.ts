// Generates node-api.md from the declarations of the package's entry points.
import { libraries } from './declarations.ts'
import type { Declaration, Declarations, Member, Signature } from './declarations.ts'
import { anchorOf, blocks, code, codeBlock, page, prose, table } from './markdown.ts'

const introductions = {
  client:
    'Locks, sessions, leader election and jobs. `holdfast` exports the same. See [Node.js client](../guides/node-client.md).',
  guard: 'Fencing token checks for PostgreSQL, Redis, files and HTTP services. See [Fencing](../guides/fencing.md).',
  otel: 'Spans and metrics for OpenTelemetry. See [Tracing and metrics](../guides/instrumentation.md).',
  testing: 'An in-process cluster for your tests. See [Testing](../guides/testing.md).',
}

const kindOrder: readonly Declaration['kind'][] = ['Class', 'Function', 'Constant', 'Interface', 'Type']

/** The anchor of each declaration, by name. */
type Anchors = ReadonlyMap<string, string>

export function nodeApiPage(declarations: Declarations): string {
  const all = libraries.flatMap((library) => declarations.of(library))
  const anchors = new Map(all.map((declaration) => [declaration.name, anchorOf(headingOf(declaration))]))
  const sections = libraries.map((library) => {
    const sorted = declarations
      .of(library)
      .toSorted((a, b) => kindOrder.indexOf(a.kind) - kindOrder.indexOf(b.kind) || (a.name < b.name ? -1 : 1))
    const index = kindOrder.flatMap((kind) => {
      const names = sorted.filter((one) => one.isExported && one.kind === kind).map(({ name }) => linkTo(name, anchors))
      return names.length === 0 ? [] : `- **${kind}${kind === 'Class' ? 'es' : 's'}:** ${names.join(', ')}`
    })
    const unexported = sorted.filter(({ isExported }) => !isExported)
    return blocks(
      `## holdfast/${library}`,
      introductions[library],
      index.join('\n'),
      sorted.filter(({ isExported }) => isExported).map((one) => formatDeclaration(one, all, anchors)),
      unexported.length === 0 ? '' : `## Types that holdfast/${library} uses but does not export`,
      unexported.map((one) => formatDeclaration(one, all, anchors)),
    )
  })
  return page(
    'Node.js API reference',
    'the type declarations and doc comments in src',
    `Every export of ${libraries.map((name) => `[\`holdfast/${name}\`](#holdfast${name})`).join(', ')}. Durations are in
milliseconds. A method that takes both work and options accepts them in either order. [Errors](errors.md) explains the error codes.`,
    sections,
  )
}

function formatDeclaration(declaration: Declaration, all: readonly Declaration[], anchors: Anchors): string {
  const { name, signatures, members } = declaration
  const methods = members.filter(({ isMethod }) => isMethod)
  const sources = sourcesOf(declaration, all)
  const sourceList = [...sources].map(([from, names]) => `- From ${linkTo(from, anchors)}: ${names}`)
  // A signature such as `interface Pause` says no more than the heading, and errors.md has the lists of codes.
  const isCodeList = name.endsWith('ErrorCode')
  const telling = signatures.map((one) => (isCodeList || one.text === `interface ${name}` ? { ...one, text: '' } : one))
  const methodIndex = methods.map((method) => `[${code(method.name)}](#${anchorOf(methodHeading(name, method))})`)
  return blocks(
    `### ${headingOf(declaration)}`,
    formatSignatures(telling, [name, ...sources.keys()], anchors),
    isCodeList ? 'This is a union of the strings that [Errors](errors.md) lists.' : '',

    table(
      ['Property', 'Type', 'Description'],
      members.filter(({ isMethod }) => !isMethod).map((member) => propertyRow(member, anchors)),
    ),
    sourceList.join('\n'),
    methods.length > 8 ? `Methods: ${methodIndex.join(', ')}` : '',
    methods.map((method) =>
      blocks(
        `#### ${methodHeading(name, method)}`,
        formatSignatures(method.signatures.filter(hasWorkFirst), [name], anchors),
      ),
    ),
  )
}

/** The inherited members as text, by the type that documents them. */
function sourcesOf(declaration: Declaration, all: readonly Declaration[]): ReadonlyMap<string, string> {
  const { inherited, signatures } = declaration
  const sources = [...new Set(inherited.map(({ from }) => from))]
  const named = signatures.flatMap(({ text }) => text.split(/\W+/)).filter((name) => name !== declaration.name)
  const base = all.find(
    (one) => named.includes(one.name) && keyOf([...one.members, ...one.inherited]) === keyOf(inherited),
  )
  if (base !== undefined && sources.length > 1) return new Map([[base.name, 'every member']])
  return new Map(
    sources.map((source) => {
      const names = inherited.filter(({ from }) => from === source).map(({ name }) => code(name))
      return [source, names.join(', ')]
    }),
  )
}

function keyOf(members: readonly { readonly name: string }[]): string {
  return members
    .map(({ name }) => name)
    .toSorted()
    .join()
}

/**
 * Formats the overloads, and links to the types in them, except those in `linked`. An overload without a comment joins
 * the block of the previous one.
 */
function formatSignatures(signatures: readonly Signature[], linked: readonly string[], anchors: Anchors): string {
  const groups: { texts: string[]; comment: string }[] = []
  for (const { text, comment } of signatures) {
    const previous = groups.at(-1)
    if (previous !== undefined && comment === '') previous.texts.push(formatCode(text))
    else groups.push({ texts: [formatCode(text)], comment })
  }
  const types = namesIn(signatures.map(({ text }) => text).join('\n'), anchors).filter((name) => !linked.includes(name))
  return blocks(
    groups.flatMap(({ texts, comment }) => [codeBlock('ts', [...new Set(texts)].join('\n')), formatComment(comment)]),
    types.length === 0 ? '' : `See ${types.map((name) => linkTo(name, anchors)).join(', ')}.`,
  )
}

function propertyRow({ name, signatures: [signature] }: Member, anchors: Anchors): readonly string[] {
  const { text = '', comment = '' } = signature ?? {}
  const [, optional = '', written = ''] = /^[^:=?]*(\??)\s*[:=] (.*)$/s.exec(text) ?? []
  // The comments of an inline object type belong in the description.
  const nested = [...written.matchAll(/\/\*\*(.*?)\*\/\s*(?:readonly )?(\w+)/gs)].map(
    ([, note = '', field = '']) => `${code(field)}: ${prose(note.replaceAll(/^ *\* /gm, '').trim())}`,
  )
  const type = withoutComments(written)
    .replaceAll(/\s+/g, ' ')
    .replaceAll(optional === '' ? /^$/g : / \| undefined/g, '')
  const [linked] = namesIn(type, anchors)
  return [
    code(name + optional),
    linked === undefined ? code(type) : `[${code(type)}](#${anchors.get(linked)})`,
    [formatComment(comment), ...nested].join(' ').trim(),
  ]
}

/** The introduction says once that the options may also precede the work. */
function hasWorkFirst({ text }: Signature): boolean {
  return !/\boptions: .*, work: /.test(text)
}

/** Converts a doc comment, whose text is Markdown, and its tags. */
function formatComment(comment: string): string {
  const [text = '', ...tags] = `\n${comment}`.replaceAll(/\{@link (.*?)\}/g, '`$1`').split(/^(?=@\w+)/m)
  const formatted = tags.map((tag) => {
    const [, name = '', rest = ''] = /^@(\w+)\s*(.*)$/s.exec(tag.trim()) ?? []
    if (name === 'example') return codeBlock('ts', rest)
    if (name === 'param' || name === 'typeParam') return prose(rest).replace(/^(\w+) /, '`$1`: ')
    return `**${name.charAt(0).toUpperCase()}${name.slice(1)}:** ${prose(rest)}`
  })
  return blocks(prose(text.trim()), formatted)
}

/** Indents by two spaces, and breaks a long union or parameter list into lines. */
function formatCode(text: string): string {
  const outer = /\n( *).*$/.exec(text)?.[1]?.length ?? 0
  const indented = text.replaceAll(/^ +/gm, (spaces) => ' '.repeat(Math.max(0, spaces.length - outer) / 2))
  if (indented.length <= 120 || indented.includes('\n')) return indented
  if (/^type \w+ = '/.test(indented))
    return indented.replaceAll(/ (?:(=)|\|) /g, (_, sign) => `${sign ? ' =' : ''}\n  | `)
  return indented.replace(
    /\((.*)\): /,
    (_, list: string) => `(\n  ${list.replaceAll(/, (?=\w+\??: )/g, ',\n  ')},\n): `,
  )
}

/** The names of the documented types in a piece of code. */
function namesIn(text: string, anchors: Anchors): readonly string[] {
  return [...new Set(withoutComments(text).match(/(?<!["'])\b[A-Z]\w+/g))].filter((name) => anchors.has(name))
}

function withoutComments(text: string): string {
  return text.replaceAll(/\/\*\*.*?\*\//gs, '')
}

/** The kind keeps anchors distinct where a function and a type differ only in case. */
function headingOf({ kind, name }: Declaration): string {
  return `${kind}: ${name}`
}

function methodHeading(owner: string, { name }: Member): string {
  return name === 'constructor' ? `new ${owner}()` : code(`${owner}${name.startsWith('[') ? '' : '.'}${name}()`)
}

function linkTo(name: string, anchors: Anchors): string {
  return anchors.has(name) ? `[${code(name)}](#${anchors.get(name)})` : code(name)
}
