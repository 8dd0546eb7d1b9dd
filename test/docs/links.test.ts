// Checks the links between the pages of the repository, including those to headings, and the files that they name.
import t from 'tap'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from './pages.ts'

const folders = ['', 'docs', 'src', 'test', 'bench', 'examples']
const pages = folders.flatMap((directory) =>
  readdirSync(join(root, directory), { recursive: directory !== '', encoding: 'utf8' })
    .filter((file) => file.endsWith('.md'))
    .map((file) => join(directory, file)),
)

/** The anchors that GitHub gives to the headings of a page. */
function anchorsIn(page: string): readonly string[] {
  return [...readFileSync(join(root, page), 'utf8').matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\- ]/gu, '')
      .replaceAll(' ', '-'),
  )
}

/** Whether a link of `page` leads to a file or heading of the repository that does not exist. */
function isBroken(page: string, link: string): boolean {
  if (/^\w+:/.test(link)) return false
  const [path = '', anchor] = link.split('#')
  const target = path === '' ? page : join(dirname(page), path)
  return !existsSync(join(root, target)) || (anchor !== undefined && !anchorsIn(target).includes(anchor))
}

t.test('every link in the documentation leads to an existing file and heading', async (t) => {
  const links = pages.flatMap((page) =>
    [...readFileSync(join(root, page), 'utf8').matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => ({ page, link })),
  )
  t.ok(links.length > 50, 'links were found')
  t.same(
    links.filter(({ page, link }) => isBroken(page, link)),
    [],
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
