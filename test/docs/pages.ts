// Extracts the runnable code blocks of the documentation: `sh` for a shell, and `js` for a complete program. Other
// blocks (`console`, text, diagrams) are not run.
import { readFileSync } from 'node:fs'
import { root } from '../support/compiled.ts'

export { root }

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

/** Returns the shell commands in the section under a second-level heading. */
export function commandsBelow(page: string, heading: string): string {
  const sections = readFileSync(`${root}${page}`, 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? ''
  const blocks = [...section.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, text]) => text)
  if (blocks.length === 0) throw new Error(`${page} has no commands below "${heading}"`)
  return blocks.join('')
}
