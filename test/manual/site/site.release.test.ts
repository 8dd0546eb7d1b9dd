// Builds the manual's site, and uses it from disk in Chromium.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import t from 'tap'
import { launch, open } from '../../modules/console/browser.ts'
import { root } from '../../support/checkout.ts'

t.setTimeout(600_000)

execFileSync('npm', ['run', '--silent', 'docs'], { cwd: root })
const site = join(root, 'build/site')
const urlOf = (page: string): string => pathToFileURL(join(site, page)).href
const pagesIn = (directory: string, extension: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith(extension))

t.test('every page of the manual is on the site', async (t) => {
  const expected = pagesIn(join(root, 'docs'), '.md').map((page) => page.replace(/\.md$/, '.html'))
  t.same(
    pagesIn(join(site, 'docs'), '.html')
      .filter((page) => expected.includes(page))
      .toSorted(),
    expected.toSorted(),
  )
})

t.test('every link leads to a file and a heading of the site, and no page loads anything from a network', async (t) => {
  const faults: string[] = []
  let links = 0
  for (const page of pagesIn(site, '.html').filter((name) => name !== '404.html')) {
    const html = readFileSync(join(site, page), 'utf8')
    for (const [, tag, link = ''] of html.matchAll(/<(\w+) [^<>]*?\b(?:href|src|srcset)="([^"]+)"/g)) {
      const url = new URL(link, urlOf(page))
      links++
      if (url.protocol !== 'file:') {
        if (tag !== 'a') faults.push(`${page} loads ${link}`)
        continue
      }
      const file = fileURLToPath(url)
      const id = ` id="${decodeURIComponent(url.hash.slice(1))}"`
      if (!existsSync(file) || !readFileSync(file, 'utf8').includes(url.hash ? id : '')) faults.push(`${page}: ${link}`)
    }
  }
  t.ok(links > 2000, `${links} links`)
  t.same(faults, [])
})

t.test('in a browser without a network', async (t) => {
  const browser = await launch()
  t.teardown(() => browser.close())

  await t.test('a search leads to the page that explains a term', async (t) => {
    const page = await open(t, browser, urlOf('index.html'), { offline: true })
    await page.getByRole('button', { name: /search/i }).click()
    await page.getByRole('searchbox').pressSequentially('guard backfill')
    await page.getByRole('link', { name: /Migrations and repairs/ }).click()
    await page.getByRole('heading', { level: 1, name: 'Fencing PostgreSQL' }).waitFor()
    t.match(page.url(), /docs\/guides\/fencing\/postgresql\.html.*#migrations-and-repairs$/)
  })

  for (const [question, answer] of Object.entries({
    'enable TLS': 'operations/security.html',
    'add a node to the cluster': 'operations/membership.html',
    'what happens if the process holding the lock crashes': 'concepts/locks-and-leases.html',
  }))
    await t.test(`one of the first three results answers "${question}"`, async (t) => {
      const page = await open(t, browser, `${urlOf('index.html')}?search=${encodeURI(question)}`, { offline: true })
      const links = page.locator('ul[id$=searchresults] a')
      await links.nth(2).waitFor()
      const targets = await Promise.all([0, 1, 2].map((position) => links.nth(position).getAttribute('href')))
      t.match(targets.join(' '), answer)
    })

  await t.test('the examples need no scrolling on a laptop', async (t) => {
    const page = await open(t, browser, urlOf('docs/guides/deploying.html'), { offline: true })
    await page.setViewportSize({ width: 1366, height: 768 })
    const overflows = await page.evaluate(
      "[...document.querySelectorAll('pre > code')].map((code) => code.scrollWidth - code.clientWidth)",
    )
    t.same(new Set(overflows as number[]), new Set([0]))
  })

  await t.test('the architecture page draws its diagram', async (t) => {
    const page = await open(t, browser, urlOf('ARCHITECTURE.html'), { offline: true })
    const label = page.locator('.mermaid svg').getByText('raft: consensus (pure)')
    await label.waitFor()
    t.ok(await label.isVisible())
  })
})
