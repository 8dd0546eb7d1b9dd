// Extracts the runnable code blocks of the documentation: `sh` for a shell, and `js` for a complete program. Other
// blocks (`console`, text, diagrams) are not run.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { built, root } from '../checkout.ts'

export interface Block {
  readonly page: string
  /** The number of its first line. */
  readonly line: number
  readonly language: 'sh' | 'js'
  readonly text: string
}

/** Returns a page's runnable blocks in order. */
export function blocksOf(page: string): readonly Block[] {
  const text = readFileSync(`${root}${page}`, 'utf8')
  return [...text.matchAll(/^```(sh|js)\n(.*?)^```$/gms)].map((match) => ({
    page,
    line: text.slice(0, match.index).split('\n').length + 1,
    language: match[1] === 'js' ? 'js' : 'sh',
    text: match[2] ?? '',
  }))
}

/** test/modules/redis runs the programs of these pages, which need Redis libraries. */
export const redisPages = ['docs/guides/redis.md', 'docs/reference/redis-libraries.md']

/** test/search/drill runs the recipes of this page, which run until they are stopped. */
export const deploymentGuide = 'docs/guides/deploying.md'

/** test/search/drill runs the transactions of this page as the work of those recipes. */
export const transactionGuide = 'docs/guides/transactions.md'

/** test/integrations/web-requests runs the servers of this page. */
const webGuide = 'docs/guides/web-requests.md'

/** test/integrations/install/debian runs the commands of this page on several hosts. */
export const productionGuide = 'docs/operations/production.md'

/** The reference pages that continue a guide for developers. */
const developerReference = ['client-protocol', 'guards', 'jobs', 'redis', 'run'].map(
  (name) => `docs/reference/${name}.md`,
)

/** The pages of the stores whose programs are complete. test/integrations/stores runs the recipes of the other stores. */
const fencingPages = ['postgresql-node', 'redis', 'files', 'multi-locks'].map(
  (name) => `docs/guides/fencing/${name}.md`,
)

/** Returns the runnable blocks of the other pages for developers. They are written for the cluster of `./cluster.sh up`. */
export function developerBlocks(): readonly Block[] {
  const pagesIn = (directory: string): string[] =>
    readdirSync(join(root, directory))
      .filter((file) => file.endsWith('.md'))
      .toSorted()
      .map((file) => `${directory}/${file}`)
  const pages = ['README.md', 'docs/getting-started.md', ...pagesIn('docs/concepts'), ...pagesIn('docs/guides')]
  return [...pages, ...fencingPages, ...developerReference]
    .filter((page) => ![...redisPages, deploymentGuide, transactionGuide, webGuide].includes(page))
    .flatMap(blocksOf)
}

/** Whether a block needs PostgreSQL or Redis. test/integrations/stores/docs.release.test.ts runs such blocks. */
export function needsDatabase({ text }: Block): boolean {
  return /process\.env\.(DATABASE|REDIS)_URL/.test(text)
}

/** Writes a `js` block to a file and returns its path. It can import `holdfast` if `directory` is in the repository. */
export function writeProgram({ page, line, text }: Block, directory: string): string {
  const file = join(directory, `${page.replaceAll('/', '-')}-${line}.js`)
  writeFileSync(file, text)
  return file
}

/** Installs the command `holdfast` below `directory`, as `npm link` does for a reader. Returns a PATH that finds it. */
export function pathWithCli(directory: string): string {
  const bin = join(directory, 'bin')
  mkdirSync(bin, { recursive: true })
  const script = `#!/bin/sh\nexec '${process.execPath}' '${built('bundled/cli/main.js')}' "$@"\n`
  writeFileSync(join(bin, 'holdfast'), script, { mode: 0o755 })
  return `${bin}${delimiter}${process.env['PATH'] ?? ''}`
}

/** Returns the shell commands in the section under a second-level heading. */
export function commandsBelow(page: string, heading: string): string {
  return codeBelow(page, heading, 'sh')
}

/** Returns the blocks of one language in the section under a second-level heading. */
export function codeBelow(page: string, heading: string, language: 'sh' | 'dockerfile'): string {
  const section = sectionOf(page, heading)
  const blocks = [...section.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'gms'))].map(([, text]) => text)
  if (blocks.length === 0) throw new Error(`${page} has no ${language} block below "${heading}"`)
  return blocks.join('')
}

/** Returns the section under a second-level heading, including its subsections. */
export function sectionOf(page: string, heading: string): string {
  const sections = readFileSync(`${root}${page}`, 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`${page} has no heading "${heading}"`)
  return section
}
