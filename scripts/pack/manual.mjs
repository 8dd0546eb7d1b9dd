// Copies the manual for packages that have no source tree. The pages link to each other and to files of the repository
// by relative paths, so everything that they link to is copied as well, to the same relative path.
import { cpSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'

const entryPoints = ['README.md', 'CHANGELOG.md', 'docs', 'guards']
/** What running an example or a tool leaves in a directory. `files` in package.json omits the same names. */
const leftover = /^(\..*|__pycache__|node_modules)$/

/** Copies the manual of the repository at `from`. A dead link is skipped here, and reported by the tests. */
export function copyManual({ from, to }) {
  const paths = new Set(entryPoints)
  // Iterating a set also visits the elements that are added on the way.
  for (const path of paths) {
    const source = join(from, path)
    if (path.startsWith('..') || !existsSync(source)) continue
    if (statSync(source).isDirectory()) {
      const names = readdirSync(source).filter((name) => !leftover.test(name))
      for (const name of names) paths.add(join(path, name))
      continue
    }
    cpSync(source, join(to, path))
    if (path.endsWith('.md')) for (const { target } of linksOf(from, path)) paths.add(target)
  }
}

/**
 * Returns the relative links and images of a Markdown page. `page` and each `target` are relative to `directory`.
 * @returns {{ link: string, target: string, anchor: string | undefined }[]}
 */
export function linksOf(directory, page) {
  const prose = withoutCodeBlocks(readFileSync(join(directory, page), 'utf8')).replaceAll(/`[^`\n]*`/g, '')
  const forms = [/\]\(([^)\s]+)[^)]*\)/g, /^\[[^\]^]+\]: +(\S+)/gm, /\b(?:href|src|srcset)="([^"\s]+)/g]
  return forms
    .flatMap((form) => [...prose.matchAll(form)].map(([, link]) => link))
    .filter((link) => !/^\w+:/.test(link))
    .map((link) => {
      const [path, anchor] = link.split('#')
      return { link, target: path === '' ? page : join(dirname(page), decodeURI(path)), anchor }
    })
}

export function withoutCodeBlocks(markdown) {
  return markdown.replaceAll(/^ *```.*?^ *```$/gms, '')
}
