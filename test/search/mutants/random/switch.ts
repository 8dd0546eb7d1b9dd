// The switch that mutated code calls in a test's process. MUTANTS_ACTIVE lists the ids of the mutants that take effect.
// When the code first reaches a mutant, active or not, the switch appends its id to the file in MUTANTS_LOG.
import { appendFileSync } from 'node:fs'

const activeIds = process.env['MUTANTS_ACTIVE']?.split(',') ?? []
const log = process.env['MUTANTS_LOG']
const reached = new Map<string, boolean>()

export function isMutantActive(id: string): boolean {
  const known = reached.get(id)
  if (known !== undefined) return known
  if (log !== undefined) appendFileSync(log, `${id}\n`)
  const isActive = activeIds.includes(id)
  reached.set(id, isActive)
  return isActive
}
