// Finds dead links in Markdown pages, in the repository or in an unpacked package.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { anchorOf } from '../../../scripts/reference/markdown.ts'
import { root } from '../checkout.ts'

interface Link {
  readonly link: string
  readonly target: string
  readonly anchor: string | undefined
}

const manual: {
  linksOf(directory: string, page: string): readonly Link[]
  withoutCodeBlocks(markdown: string): string
} = await import(`${root}scripts/pack/manual.mjs`)

/** Lists the pages below a directory, except those of dependencies. */
export function pagesIn(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(
    (file) => file.endsWith('.md') && !file.includes('node_modules/'),
  )
}

/** Returns "page: link" for each link to a file or heading that does not exist below `directory`. */
export function deadLinks(directory: string, pages = pagesIn(directory)): readonly string[] {
  const isAlive = ({ target, anchor }: Link): boolean => {
    const file = join(directory, target)
    if (target.startsWith('..') || !existsSync(file)) return false
    return anchor === undefined || !target.endsWith('.md') || anchorsIn(file).has(anchor)
  }
  return pages.flatMap((page) =>
    manual.linksOf(directory, page).flatMap((link) => (isAlive(link) ? [] : `${page}: ${link.link}`)),
  )
}

const anchorsByFile = new Map<string, ReadonlySet<string>>()

function anchorsIn(file: string): ReadonlySet<string> {
  const known = anchorsByFile.get(file)
  if (known !== undefined) return known
  const anchors = new Set<string>()
  for (const [, heading = ''] of manual.withoutCodeBlocks(readFileSync(file, 'utf8')).matchAll(/^#+ (.*)$/gm)) {
    // GitHub numbers repeated headings.
    let anchor = anchorOf(heading)
    for (let copy = 1; anchors.has(anchor); copy++) anchor = `${anchorOf(heading)}-${copy}`
    anchors.add(anchor)
  }
  anchorsByFile.set(file, anchors)
  return anchors
}
