// Adapts a copy of the manual to mdBook. The pages are written for a repository's file viewer, which shows directories
// and diagrams by itself.
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { linksOf } from '../manual.mjs'

export const mermaidScript = 'mermaid/mermaid.js'

/** Rewrites the pages in `source`, and adds their table of contents. */
export function preparePages(source) {
  for (const page of pagesIn(source)) {
    let text = readFileSync(join(source, page), 'utf8')
    for (const { link, target } of linksOf(source, page)) {
      if (statSync(join(source, target)).isDirectory())
        text = text.replaceAll(`](${link})`, `](${relative(dirname(page), pageOfDirectory(source, target))})`)
    }
    // mdBook would take the end of `GET /v1/locks/{lock}` for the attributes of its heading.
    text = text.replaceAll(/^(###+ .*)\}$/gm, '$1&#125;')
    writeFileSync(join(source, page), withDiagrams(page, text))
  }
  writeFileSync(join(source, 'SUMMARY.md'), tableOfContents(source))
}

function pagesIn(source) {
  return readdirSync(source, { recursive: true })
    .filter((path) => path.endsWith('.md'))
    .toSorted((one, other) => one.localeCompare(other, 'en'))
}

/** Returns the README of a directory. If it has none, this writes one that lists its files. */
function pageOfDirectory(source, directory) {
  const page = join(directory, 'README.md')
  if (existsSync(join(source, page))) return page
  const files = readdirSync(join(source, directory), { recursive: true })
    .filter((file) => statSync(join(source, directory, file)).isFile())
    .toSorted((one, other) => one.localeCompare(other, 'en'))
    .map((file) => `- [\`${file}\`](${encodeURI(file)})\n`)
  writeFileSync(join(source, page), `# ${directory}\n\n${files.join('')}`)
  return page
}

function withDiagrams(page, text) {
  return text.replaceAll(/^```mermaid\n(.*?)^```$/gms, (_block, diagram) => {
    const escaped = diagram.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
    const script = `<script src="${relative(dirname(page), mermaidScript)}"></script>`
    return `<pre class="mermaid" style="background: white">\n${escaped}</pre>\n${script}`
  })
}

/** The navigation follows docs/README.md. All other pages come last, because mdBook builds only the listed ones. */
function tableOfContents(source) {
  const unlisted = new Set(pagesIn(source))
  const lines = []
  function addPage(page) {
    if (!unlisted.delete(page)) return
    const title = /^# (.*)/m.exec(readFileSync(join(source, page), 'utf8'))?.[1] ?? page
    lines.push(`- [${title}](${page})`)
  }

  for (const page of ['README.md', 'docs/getting-started.md', 'docs/README.md']) addPage(page)
  const sections = readFileSync(join(source, 'docs/README.md'), 'utf8').split(/^## /m).slice(1)
  for (const section of sections.filter((text) => /^- /m.test(text))) {
    lines.push(`\n# ${section.slice(0, section.indexOf('\n'))}\n`)
    for (const [, link] of section.matchAll(/\]\(([^)#]+\.md)/g)) addPage(join('docs', link))
  }
  lines.push('\n# Repository\n')
  for (const page of unlisted) addPage(page)
  return `${lines.join('\n')}\n`
}
