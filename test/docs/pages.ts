// The blocks of the documentation that a reader may copy: `sh` goes into a shell, `js` is a complete program. Other
// blocks (`console`, text, drawings) are not run.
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

/** In the order of the page. */
export function blocksOf(page: string): readonly Block[] {
  const text = readFileSync(`${root}${page}`, 'utf8')
  return [...text.matchAll(/^```(sh|js)\n(.*?)^```$/gms)].map((match) => ({
    page,
    line: text.slice(0, match.index).split('\n').length + 1,
    language: match[1] === 'js' ? 'js' : 'sh',
    text: match[2] ?? '',
  }))
}

/** The shell commands between a heading of the second level and the next. */
export function commandsBelow(page: string, heading: string): string {
  const sections = readFileSync(`${root}${page}`, 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? ''
  const blocks = [...section.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, text]) => text)
  if (blocks.length === 0) throw new Error(`${page} has no commands below "${heading}"`)
  return blocks.join('')
}
