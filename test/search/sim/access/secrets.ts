// Knows who may see each name and each text that callers have stored. Every text is unique, so searching the JSON of a response
// finds a leak in any field, also in a new one or in an error message.
import type { Principal } from './policy.ts'

export type Rule = (principal: Principal) => boolean

/** Some names and scopes are prefixes of others, as a faulty comparison needs. */
export const lockNames = ['a/lock', 'a/lock2', 'a/b/lock', 'ab/lock', 'b:lock', 'b:lock2']
export const groupNames = ['a/group', 'b:group']
export const scopes = ['*', 'a/', 'a/', 'a*', 'a/b/', 'b:*', 'b:', 'a/lock', 'b:lock', 'a/group/']

const secretPattern = /secret-\d+|[\w/:]*[/:](?:lock\d?|group)\b/g

export class Secrets {
  readonly #rules = new Map<string, Rule>([
    ...lockNames.map((lock): [string, Rule] => [lock, (who) => who.may('read', lock)]),
    ...groupNames.map((group): [string, Rule] => [group, (who) => who.may('read', `${group}/`)]),
  ])

  /** Returns a new text, which is long enough for a request ID. */
  create(maySee: Rule): string {
    const text = `secret-${String(this.#rules.size).padStart(10, '0')}`
    this.#rules.set(text, maySee)
    return text
  }

  /** Returns a secret in `received` that none of the principals may see, unless the caller has sent it. */
  findLeak(
    principals: readonly Principal[],
    { sent, received }: { sent: unknown; received: unknown },
  ): string | undefined {
    const known = secretsIn(sent)
    return secretsIn(received).find(
      (secret) => !known.includes(secret) && !principals.some(this.#rules.get(secret) ?? (() => true)),
    )
  }
}

function secretsIn(value: unknown): readonly string[] {
  return JSON.stringify(value).match(secretPattern) ?? []
}
