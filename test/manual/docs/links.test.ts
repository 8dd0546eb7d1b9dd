// Checks the links between the pages of the repository, including those to headings, and the files that they name.
import t from 'tap'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { deadLinks } from '../../support/docs/links.ts'
import { root } from '../../support/checkout.ts'

const folders = ['', 'docs', 'src', 'test', 'bench', 'examples']
const pages = folders.flatMap((directory) =>
  readdirSync(join(root, directory), { recursive: directory !== '', encoding: 'utf8' })
    .filter((file) => file.endsWith('.md'))
    .map((file) => join(directory, file)),
)

t.test('every link in the documentation leads to an existing file and heading', async (t) => {
  t.ok(pages.includes('docs/guides/http.md'), 'pages were found')
  t.same(deadLinks(root, pages), [])
})

t.test('the check finds every form of dead link, and ignores code', async (t) => {
  const alive = '[a](b.md#lock_held-errors) [a](b.md#lock_held-errors-1) [a](https://example.com) `f[0](x)`'
  const dead = '[a](c.md) [a](b.md#comment) ![a](d.png "title") <img src="e.png"> [a](..)\n\n[f]: f.md'
  const directory = t.testdir({
    'a.md': `${alive}\n${dead}\n`,
    'b.md': '# `lock_held` errors\n# `lock_held` errors\n```sh\n# comment\n[a](g.md)\n```\n',
  })
  t.same(
    deadLinks(directory),
    ['c.md', 'b.md#comment', 'd.png', '..', 'f.md', 'e.png'].map((link) => `a.md: ${link}`),
  )
})

t.test('every source file that the documentation names exists', async (t) => {
  const files = ['src', 'test', 'bench', 'examples'].flatMap((directory) =>
    readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' }).map((file) => `/${directory}/${file}`),
  )
  const named = pages.flatMap((page) =>
    [...readFileSync(join(root, page), 'utf8').matchAll(/`([\w./-]+\.ts)`/g)].map(([, name = '']) => ({ page, name })),
  )
  t.ok(named.length > 100, 'names were found')
  t.same(
    named.filter(({ name }) => !files.some((file) => file.endsWith(`/${name}`))),
    [],
  )
})
