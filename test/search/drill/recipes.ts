// Extracts the recipes from the manual.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { root } from '../../support/checkout.ts'
import { deploymentGuide, transactionGuide } from '../../support/docs/pages.ts'

interface Place {
  /** Default: the guide to deployments. */
  readonly page?: string
  readonly heading: string
  readonly language: string
}

/** Returns the first code block below a heading, with each key of `settings` replaced by its value. */
export function recipe(
  { page = deploymentGuide, heading, language }: Place,
  settings: Readonly<Record<string, string>> = {},
): string {
  const sections = readFileSync(resolve(root, page), 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? ''
  const text = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(section)?.[1]
  if (text === undefined) throw new Error(`${page} has no ${language} block below "${heading}"`)
  return withSettings(text, settings)
}

/** Replaces each key of `settings` by its value. */
export function withSettings(source: string, settings: Readonly<Record<string, string>>): string {
  let text = source
  for (const [printed, value] of Object.entries(settings)) {
    if (!text.includes(printed)) throw new Error(`this recipe does not contain ${printed}:\n${source}`)
    text = text.replace(printed, value)
  }
  return text
}

export function transaction(heading: string, language: string): string {
  return recipe({ page: transactionGuide, heading, language })
}
