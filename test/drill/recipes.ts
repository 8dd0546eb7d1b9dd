// Extracts the recipes from the guide to deployments.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'
import { deploymentGuide } from '../support/docs/pages.ts'

const sections = readFileSync(join(root, deploymentGuide), 'utf8').split(/^## /m)

/** Returns the code block below a heading, with each key of `settings` replaced by its value. */
export function recipe(
  { heading, language }: { readonly heading: string; readonly language: string },
  settings: Readonly<Record<string, string>>,
): string {
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? ''
  let text = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(section)?.[1]
  if (text === undefined) throw new Error(`${deploymentGuide} has no ${language} block below "${heading}"`)
  for (const [printed, value] of Object.entries(settings)) {
    if (!text.includes(printed)) throw new Error(`the recipe for ${heading} does not contain ${printed}`)
    text = text.replace(printed, value)
  }
  return text
}
