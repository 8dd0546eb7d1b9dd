// Checks that a test knows every page with programs. Tests find programs by page and heading, so a program that moves to
// another page would otherwise stop being tested without a failure.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { read } from '../../support/sources.ts'
import { root } from '../../support/checkout.ts'
import { pagesIn } from '../../support/docs/links.ts'
import { developerBlocks } from '../../support/docs/pages.ts'
import { notRun, programTests } from './program-tests.ts'

/** The languages of output, transcripts and configuration. A block in any other language is a program. */
const notPrograms = new Set('text console http json yaml xml ini properties prisma nginx haproxy mermaid'.split(' '))

function programLanguagesOf(markdown: string): readonly string[] {
  const blocks = [...markdown.matchAll(/^ *```(\w+)\n(.*?)^ *```$/gms)]
  const languages = blocks.map(([, language = '', text = '']) => (text.includes('* * *  ') ? 'crontab' : language))
  return [...new Set(languages)].filter((language) => !notPrograms.has(language))
}

const printed = pagesIn(join(root, 'docs')).flatMap((page) =>
  programLanguagesOf(read(`docs/${page}`)).map((language) => `docs/${page}: ${language}`),
)
const listed = [...Object.entries(programTests), ...Object.entries(notRun)].flatMap(([page, languages]) =>
  Object.keys(languages).map((language) => `docs/${page}: ${language}`),
)

t.test('a test knows the programs of every page, in each of their languages', async (t) => {
  const found = developerBlocks().map(({ page, language }) => `${page}: ${language}`)
  const known = new Set([...found, ...listed])
  const unknown = printed.filter((programs) => !known.has(programs))
  t.same(unknown, [], 'run these programs in a test, and name it in test/manual/docs/program-tests.ts')
})

t.test('every listed page still has its programs, and every listed test exists', async (t) => {
  const gone = listed.filter((programs) => !printed.includes(programs))
  t.same(gone, [])
  const tests = Object.values(programTests).flatMap((languages) => Object.values(languages))
  const missing = tests.filter((file) => !existsSync(join(root, file)))
  t.same(missing, [])
})

t.test('indented blocks, crontabs and unknown languages count as programs, but output does not', async (t) => {
  const markdown = [
    '1. A step:\n\n   ```bash\n   ls\n   ```',
    '```text\n0 3 * * *  holdfast run backup -- ./backup.sh\n```',
    '```text\ntoken 3\n```',
  ].join('\n\n')
  t.same(programLanguagesOf(markdown), ['bash', 'crontab'])
})
