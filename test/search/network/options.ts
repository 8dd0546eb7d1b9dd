// The flags of a search.
import { randomInt } from 'node:crypto'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from '../../support/checkout.ts'
import { clientNames } from './plan.ts'
import type { ClientName } from './plan.ts'

export interface Options {
  readonly minutes: number
  readonly firstSeed: number
  readonly clients: readonly ClientName[]
  readonly checkout: string
}

/** Exits if a value is invalid. */
export function parseOptions(): Options {
  const text = { type: 'string' } as const
  const { values } = parseArgs({ options: { minutes: text, seed: text, clients: text, checkout: text } })
  const minutes = Number(values.minutes ?? 0)
  const firstSeed = Number(values.seed ?? randomInt(1e9))
  const names = new Set(values.clients?.split(',') ?? clientNames)
  const clients = clientNames.filter((client) => names.has(client))
  if (!(minutes >= 0) || !Number.isSafeInteger(firstSeed)) {
    console.error('--minutes must be a number that is not negative, and --seed must be an integer.')
    process.exit(2)
  }
  if (clients.length < names.size) {
    console.error(`--clients must be a list of these names: ${clientNames.join()}`)
    process.exit(2)
  }
  return { minutes, firstSeed, clients, checkout: resolve(values.checkout ?? root) }
}
