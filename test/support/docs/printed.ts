// Extracts the code that a section of the manual prints, so that a test can run it.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../checkout.ts'

/** Returns the first code block in a language below a heading of any level, and before the next heading. */
export function printedCode({ page, heading, language }: { page: string; heading: string; language: string }): string {
  const sections = readFileSync(join(root, page), 'utf8').split(/^#{2,} /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? ''
  const text = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(section)?.[1]
  if (text === undefined) throw new Error(`${page} has no ${language} block below "${heading}"`)
  return text
}
