// Reads the guards' files, and the recipes on the pages of docs/guides/fencing, so that tests run what users copy.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'

type Store = 'mysql' | 'redis' | 'mongodb' | 's3'

export function guardFile(name: 'mysql.sql' | 'redis.lua'): string {
  return readFileSync(join(root, 'guards', name), 'utf8')
}

export function recipeCode(store: Store, { heading, language }: { heading: string; language: string }): string {
  return printedCode({ heading, language, page: `docs/guides/fencing/${store}.md` })
}

export function importCode(code: string): Promise<unknown> {
  return import(`data:text/javascript,${encodeURIComponent(code)}`)
}

/** Replaces text that must occur in the code, so that a change of the code cannot silently disable a test. */
export function replaceIn(code: string, original: string, replacement: string): string {
  if (!code.includes(original)) throw new Error(`the code does not contain ${JSON.stringify(original)}`)
  return code.replaceAll(original, () => replacement)
}
