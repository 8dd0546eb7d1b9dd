// Lists the mechanical mutants of source files: those of Stryker's instrumenter that change logic, and the removal of
// each expression statement. The instrumenter is installed on first use.
import { createHash } from 'node:crypto'
import { createRequire, SourceMap } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../../../support/checkout.ts'
import { javaScriptOf } from './javascript.ts'
import type { RandomMutant } from './sample.ts'

type Change = Pick<RandomMutant, 'start' | 'end' | 'replacement'>

/** Lines and columns count from zero. */
interface Position {
  readonly line: number
  readonly column: number
}

interface StrykerMutant {
  readonly mutatorName: string
  readonly replacement: string
  readonly location: { readonly start: Position; readonly end: Position }
}

interface SyntaxNode {
  readonly type: string
  readonly start: number
  readonly end: number
}

/** These mutators mostly change messages and data, or produce type errors that the compiler would reject. */
const omittedMutators = [
  'StringLiteral',
  'Regex',
  'ObjectLiteral',
  'ArrayDeclaration',
  'ArrowFunction',
  'OptionalChaining',
]
/** A switch can replace an expression or skip a statement, but cannot replace a clause or the head of a loop. */
const unswitchable = /^(case |default:|for \()/

const { npmPackages } = await import(pathToFileURL(`${root}scripts/test/needs.mjs`).href)
await npmPackages('holdfast-stryker', join(root, 'test/search/mutants/random/packages.json')).install()
const require = createRequire(join(root, 'node_modules/.cache/holdfast-stryker/package.json'))
const { Instrumenter } = await import(pathToFileURL(require.resolve('@stryker-mutator/instrumenter')).href)
const { parse } = require('@babel/parser')
const { traverseFast } = require('@babel/types')

/** `file` is a source file, relative to the repository. */
export async function mutantsOf(file: string): Promise<readonly RandomMutant[]> {
  const { code: text, map } = javaScriptOf(file)
  const sourceMap = new SourceMap(JSON.parse(map))
  const lineStarts = [0, ...Array.from(text.matchAll(/\n/g), ({ index }) => index + 1)]
  const offsetOf = ({ line, column }: Position): number => (lineStarts[line] ?? 0) + column
  const sourceLineAt = (offset: number): number => {
    const line = lineStarts.findLastIndex((start) => start <= offset)
    const entry = sourceMap.findEntry(line, offset - offsetOf({ line, column: 0 }))
    return 'originalLine' in entry ? entry.originalLine + 1 : 0
  }

  const replacements = (await strykerMutantsOf(text)).map(({ location, replacement }) => ({
    start: offsetOf(location.start),
    end: offsetOf(location.end),
    replacement,
  }))
  return [...replacements, ...removalsIn(text)].map(({ start, end, replacement }) => ({
    id: createHash('sha256').update([file, start, end, replacement].join()).digest('hex').slice(0, 10),
    file,
    line: sourceLineAt(start),
    start,
    end,
    original: text.slice(start, end),
    replacement,
  }))
}

async function strykerMutantsOf(text: string): Promise<readonly StrykerMutant[]> {
  const logger = { debug() {}, info() {}, warn: console.warn, isDebugEnabled: () => false }
  const { mutants }: { mutants: readonly StrykerMutant[] } = await new Instrumenter(logger).instrument(
    [{ name: 'compiled.js', content: text, mutate: true }],
    // Stryker still lists the mutants that it excludes, but saves the time to compile them in.
    { plugins: null, excludedMutations: omittedMutators, ignorers: [] },
  )
  return mutants.filter(
    ({ mutatorName, replacement }) => !omittedMutators.includes(mutatorName) && !unswitchable.test(replacement),
  )
}

function removalsIn(text: string): readonly Change[] {
  const removals: Change[] = []
  traverseFast(parse(text, { sourceType: 'module' }), ({ type, start, end }: SyntaxNode) => {
    if (type === 'ExpressionStatement') removals.push({ start, end, replacement: '{}' })
  })
  return removals
}
