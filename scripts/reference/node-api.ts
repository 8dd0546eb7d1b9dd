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

/** The introduction explains these types and type parameters once, because many signatures have them. */
const commonTypes = ['CallOptions', 'UntypedMetadata']
const commonTypeParameter = /^@typeParam (Metadata|Value) /

/** The interfaces that describe an object of the HTTP API, whose reference explains their fields. */
const httpObjects = new Map([
  ['Holder', 'Holder'],
  ['Pause', 'Pause'],
  ['RunInfo', 'Run'],
  ['Waiter', 'Waiter'],
])

/** A longer list of inherited members is left to the type that documents them. */
const inheritedNamesMax = 4

/** The anchor of each declaration, by name. */
type Anchors = ReadonlyMap<string, string>

export function nodeApiPage(declarations: Declarations): string {
  const all = libraries.flatMap((library) => declarations.of(library))
  const printedTypes = new Set(all.flatMap(typesUsedBy))
  const anchors = new Map(all.map((declaration) => [declaration.name, anchorOf(headingOf(declaration))]))
  const sections = libraries.map((library) => {
    const sorted = declarations
      .of(library)
      .toSorted((a, b) => kindOrder.indexOf(a.kind) - kindOrder.indexOf(b.kind) || (a.name < b.name ? -1 : 1))
    const index = kindOrder.flatMap((kind) => {
      const names = sorted.filter((one) => one.isExported && one.kind === kind).map(({ name }) => linkTo(name, anchors))
      return names.length === 0 ? [] : `- **${kind}${kind === 'Class' ? 'es' : 's'}:** ${names.join(', ')}`
    })
    const unexported = sorted.filter(({ name, isExported }) => !isExported && printedTypes.has(name))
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
milliseconds. A method that takes both work and options accepts them in either order. [Errors](errors.md) explains the error codes, and
[Client behavior](clients.md) has the rules that all clients share.`,
    `Most methods take ${linkTo('CallOptions', anchors)}. The type parameter \`Value\` describes a leader's value, and \`Metadata\` describes the holders'
metadata, by default as ${linkTo('UntypedMetadata', anchors)}. Neither is validated at run time.`,
    sections,
  )
}

/** The names in the printed signatures of a declaration and its members, except its own. */
function typesUsedBy({ name, signatures, members }: Declaration): readonly string[] {
  const printed = [...signatures, ...members.flatMap(overloadsOf)]
  return printed.flatMap(({ text }) => text.split(/\W+/)).filter((word) => word !== name)
}

function formatDeclaration(declaration: Declaration, all: readonly Declaration[], anchors: Anchors): string {
  const { name, signatures, members } = declaration
  // The signature of a class already says that it is `AsyncDisposable`.
  const allMethods = members.filter((member) => member.isMethod && member.name !== '[Symbol.asyncDispose]')
  // Methods without a comment share one block, because a heading would only repeat each name.
  const bare = allMethods.filter((method) => method.signatures.every(({ comment }) => comment === ''))
  const methods = allMethods.filter((method) => !bare.includes(method))
  const httpObject = httpObjects.get(name)
  const sources = sourcesOf(declaration, all)
  const sourceList = [...sources].map(([from, names]) => `- From ${linkTo(from, anchors)}: ${names}`)
  // errors.md has the lists of codes.
  const isCodeList = name.endsWith('ErrorCode')
  const telling = signatures.map((one) => ({ ...one, text: isCodeList ? '' : tellingPartOf(one.text, anchors) }))
  const methodIndex = methods.map((method) => `[${code(method.name)}](#${anchorOf(methodHeading(name, method))})`)
  return blocks(
    `### ${headingOf(declaration)}`,
    formatSignatures(telling, [name, ...sources.keys()], anchors),
    isCodeList ? 'This is a union of the strings that [Errors](errors.md) lists.' : '',

    httpObject === undefined ? propertyTable(members, anchors) : formatHttpFields(httpObject, members),
    sourceList.join('\n'),
    methods.length > 8 ? `Methods: ${methodIndex.join(', ')}` : '',
    formatSignatures(bare.flatMap(overloadsOf), [name], anchors),
    methods.map((method) =>
      blocks(`#### ${methodHeading(name, method)}`, formatSignatures(overloadsOf(method), [name], anchors)),
    ),
  )
}

/**
 * Omits what an interface's heading and its list of inherited members already say: its name without type parameters, and
 * the bases that this page documents.
 */
function tellingPartOf(signature: string, anchors: Anchors): string {
  const [, head, bases = ''] = /^(interface \w+(?:<.*?>)?)(?: extends (.*))?$/s.exec(signature) ?? []
  if (head === undefined || (bases !== '' && namesIn(bases, anchors).length === 0)) return signature
  if (bases.includes('Partial<')) return signature
  return head.includes('<') ? head : ''
}

/** The inherited members as text, by the type that documents them. */
function sourcesOf(declaration: Declaration, all: readonly Declaration[]): ReadonlyMap<string, string> {
  const { inherited, members } = declaration
  const sources = [...new Set(inherited.map(({ from }) => from))]
  const wanted = namesOf(inherited)
  const candidates = all.filter(({ name }) => sources.includes(name))
  const base = candidates.find((one) => wanted.isSubsetOf(namesOf([...one.members, ...one.inherited])))
  if (base !== undefined && wanted.size > inheritedNamesMax) {
    const omitted = namesOf([...base.members, ...base.inherited]).difference(namesOf([...members, ...inherited]))
    const exceptions = omitted.size === 0 ? '' : ` except ${[...omitted].map(code).join(', ')}`
    if (omitted.size < wanted.size) return new Map([[base.name, `every member${exceptions}`]])
  }
  return new Map(
    sources.map((source) => {
      const names = inherited.filter(({ from }) => from === source).map(({ name }) => code(name))
      return [source, names.join(', ')]
    }),
  )
}

function namesOf(members: readonly { readonly name: string }[]): ReadonlySet<string> {
  return new Set(members.map(({ name }) => name))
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
  const named = namesIn(signatures.map(({ text }) => text).join('\n'), anchors)
  const types = named.filter((name) => !linked.includes(name) && !commonTypes.includes(name))
  return blocks(
    groups.flatMap(({ texts, comment }) => [codeBlock('ts', [...new Set(texts)].join('\n')), formatComment(comment)]),
    types.length === 0 ? '' : `See ${types.map((name) => linkTo(name, anchors)).join(', ')}.`,
  )
}

function formatHttpFields(object: string, members: readonly Member[]): string {
  const names = members.map(({ name }) => code(name)).join(', ')
  return `It has these fields of the HTTP API's [${object}](http-api.md#${anchorOf(object)}): ${names}.`
}

/** The table has no column of descriptions if that would be empty. */
function propertyTable(members: readonly Member[], anchors: Anchors): string {
  const rows = members.filter(({ isMethod }) => !isMethod).map((member) => propertyRow(member, anchors))
  const width = rows.some(([, , description]) => description !== '') ? 3 : 2
  return table(
    ['Property', 'Type', 'Description'].slice(0, width),
    rows.map((row) => row.slice(0, width)),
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

function overloadsOf({ signatures }: Member): readonly Signature[] {
  return signatures.filter((one) => hasWorkFirst(one) && !repeatsGenericOverload(one, signatures))
}

/** Whether an overload differs from a generic one only in its missing type arguments. */
function repeatsGenericOverload({ text, comment }: Signature, overloads: readonly Signature[]): boolean {
  const withoutTypeArguments = (signature: string): string => signature.replaceAll(/<(Metadata|Value)\b[^>]*>/g, '')
  return comment === '' && overloads.some((other) => other.text !== text && withoutTypeArguments(other.text) === text)
}

/** The introduction says once that the options may also precede the work. */
function hasWorkFirst({ text }: Signature): boolean {
  return !/\boptions: .*, work: /.test(text)
}

/** Converts a doc comment, whose text is Markdown, and its tags. */
function formatComment(comment: string): string {
  const [text = '', ...tags] = `\n${comment}`.replaceAll(/\{@link (.*?)\}/g, '`$1`').split(/^(?=@\w+)/m)
  const formatted = tags
    .filter((tag) => !commonTypeParameter.test(tag))
    .map((tag) => {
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
