// Hands a test the statements of a store's page in their order, so that the test fails if it leaves one out.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'

const blockOrSpan = /^```\w*\n(.*?)^```$|`([^`\n]+)`/gms

/** Code within a sentence counts if it is an SQL statement or a setting with its value, and not just a name. */
const inlineStatement = /^(SELECT|INSERT|UPDATE|DELETE|TRUNCATE|SET|CALL|GRANT|CREATE|ALTER|DROP) |^\w+(=|: )/

export class StorePage {
  /** The code blocks and the inline statements that `next` has not returned yet. */
  readonly remaining: string[]
  readonly #path: string

  constructor(store: 'postgresql' | 'mysql' | 'mongodb' | 's3' | 'redis') {
    this.#path = `docs/guides/fencing/${store}.md`
    const matches = [...readFileSync(join(root, this.#path), 'utf8').matchAll(blockOrSpan)]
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
