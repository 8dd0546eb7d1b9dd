// Hands a test the statements of a store's page in their order, so that the test fails if it leaves one out.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { sectionOf } from '../../support/docs/pages.ts'

const blockOrSpan = /^```\w*\n(.*?)^```$|`([^`\n]+)`/gms

/** Code within a sentence counts if it is an SQL statement or a setting with its value, and not just a name. */
const inlineStatement = /^(SELECT|INSERT|UPDATE|DELETE|TRUNCATE|SET|CALL|GRANT|CREATE|ALTER|DROP) |^\w+(=|: )/

export class StorePage {
  /** The code blocks and the inline statements that `next` has not returned yet. */
  readonly remaining: string[]
  readonly #path: string

  /** With a second-level heading, it takes only the section below that heading. */
  constructor(path: string, heading?: string) {
    this.#path = path
    const text = heading === undefined ? readFileSync(join(root, path), 'utf8') : sectionOf(path, heading)
    const matches = [...text.matchAll(blockOrSpan)]
    this.remaining = matches.flatMap(([, block, span = '']) => {
      if (block !== undefined) return [block]
      return inlineStatement.test(span) ? [span] : []
    })
  }

  /** Returns the next statement. Throws unless it contains the given text. */
  next(expected: string): string {
    const statement = this.remaining.shift()
    if (statement?.includes(expected)) return statement
    throw new Error(`the next statement of ${this.#path} does not contain ${JSON.stringify(expected)}: ${statement}`)
  }
}
