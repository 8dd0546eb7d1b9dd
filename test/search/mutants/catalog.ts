// Reads the mutants from the text files in catalog/. README.md describes their format.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { assert } from '../../../src/base/assert.ts'
import type { SearchName } from '../sim/timed/searches.ts'
import { root } from '../../support/checkout.ts'
import type { Edit } from '../../support/edits.ts'
import type { Mutant } from './mutant.ts'

const directory = join(root, 'test/search/mutants/catalog')
const editPattern = /(?:@ (.+)\n)?((?:-(?: .*|".*")\n)+)((?:\+(?: .*|".*")\n)*)/gy
const tagPattern =
  /^(?:past fix|safety|search(?: table| calls| access| limits| redis)?|no search: .+|known miss: .+|number \d+|tests .+)$/

export const mutants = readdirSync(directory).flatMap((name) =>
  parseMutants(readFileSync(join(directory, name), 'utf8')),
)

export function parseMutants(text: string): readonly Mutant[] {
  return text
    .replaceAll(/^#.*\n/gm, '')
    .trim()
    .split(/\n{2,}/)
    .map(parseMutant)
}

function parseMutant(paragraph: string): Mutant {
  const [heading = '', ...lines] = paragraph.split('\n')
  const [name = '', breaks, ...tags] = heading.split(' | ')
  assert(breaks !== undefined, `the mutant "${name}" does not say what it breaks`)
  for (const tag of tags) assert(tagPattern.test(tag), `the mutant "${name}" has the unknown tag "${tag}"`)
  const wordsOf = (tag: string) => tags.flatMap((each) => (each.startsWith(tag) ? each.split(' ').slice(1) : []))
  const [number] = wordsOf('number')
  const [search] = wordsOf('search') as SearchName[]
  const reasonIn = (tag: string) => tags.find((each) => each.startsWith(tag))?.slice(tag.length)
  const whyNotSearched = reasonIn('no search: ')
  const whyMissed = reasonIn('known miss: ')
  return {
    name,
    breaks,
    edits: parseEdits(name, `${lines.join('\n')}\n`),
    tests: wordsOf('tests'),
    ...(number !== undefined && { number: Number(number) }),
    ...(tags.includes('past fix') && { isPastFix: true }),
    ...(tags.includes('safety') && { isSafety: true }),
    ...(tags.includes('search') && { measuresSearches: true }),
    ...(search !== undefined && { measuresSearches: true, search }),
    ...(whyNotSearched !== undefined && { measuresSearches: true, whyNotSearched }),
    ...(whyMissed !== undefined && { measuresSearches: true, whyMissed }),
  }
}

function parseEdits(name: string, text: string): readonly Edit[] {
  const [unparsed] = text.replaceAll(editPattern, '').match(/.*\n/) ?? []
  assert(unparsed === undefined, `the mutant "${name}" has a line that is no part of an edit: ${unparsed}`)
  let file: string | undefined
  return Array.from(text.matchAll(editPattern), ([, path, find = '', put = '']) => {
    file = path ?? file
    assert(file !== undefined, `the mutant "${name}" names no file`)
    return { file, find: textOf(find), put: textOf(put) }
  })
}

function textOf(lines: string): string {
  return lines.replaceAll(/^.(?: (.*)|"(.*)")$/gm, '$1$2').slice(0, -1)
}
