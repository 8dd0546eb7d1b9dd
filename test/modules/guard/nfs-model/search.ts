// Draws scenarios for the model, runs them, and checks the results and the files that remain.
import { fc } from '../../../support/fast-check.ts'
import { fencePath, guardedPath } from '../model-file-system.ts'
import { backUp, restore, restoreTools } from './backup.ts'
import type { RestoreTool } from './backup.ts'
import { noFaults } from './client.ts'
import type { ClientFaults } from './client.ts'
import { findViolation } from './judge.ts'
import type { Interruptions } from './scheduler.ts'
import { currentProtocol, World } from './world.ts'
import type { Machine, Protocol, Task } from './world.ts'

export interface Scenario {
  readonly seed: number
  readonly faults: ClientFaults
  readonly interruptions: Interruptions
  /** Whether the file exists before the first guarded call, and whether the clients looked for it before that. */
  readonly exists: boolean
  readonly hasCachedAbsence: boolean
  /** These run one after the other, with token 1. */
  readonly earlier: readonly Task[]
  readonly concurrent: readonly Task[]
}

const kind = fc.constantFrom<Task['kind']>('update', 'update', 'write', 'read')
const machine = fc.constantFrom<Machine>('a', 'b', 'a', 'b', 'c', 'server')

export const anyFaults = fc.record<ClientFaults>({
  caches: fc.constant(true),
  openRate: fc.constantFrom(0, 0.5, 1),
  repeatRate: fc.constantFrom(0, 0.05, 0.4),
  timeoutRate: fc.constantFrom(0, 0, 0, 0.2),
})

export function scenarios(faults: fc.Arbitrary<ClientFaults>): fc.Arbitrary<Scenario> {
  return fc.record<Scenario>({
    seed: fc.noBias(fc.noShrink(fc.integer())),
    faults,
    interruptions: fc.record<Interruptions>({
      switchRate: fc.constantFrom(0.01, 0.04, 0.3),
      criticalSwitchRate: fc.constantFrom(0.1, 0.4),
      deathRate: fc.constantFrom(0, 0, 0.01),
    }),
    exists: fc.boolean(),
    hasCachedAbsence: fc.boolean(),
    earlier: fc.array(fc.record<Task>({ kind, machine, token: fc.constant(1) }), { maxLength: 2 }),
    concurrent: fc.array(fc.record<Task>({ kind, machine, token: fc.constantFrom(2, 2, 3, 3, 4) }), {
      minLength: 2,
      maxLength: 5,
    }),
  })
}

const privatePermissions = { uid: 7, gid: 7, mode: 0o600 }

async function prepareWorld(scenario: Scenario, protocol: Protocol): Promise<World> {
  const world = new World({ seed: scenario.seed, faults: scenario.faults, protocol })
  if (scenario.hasCachedAbsence) for (const client of Object.values(world.machines)) client.lookUp(guardedPath)
  if (scenario.exists) world.server.put(guardedPath, 'original', privatePermissions)
  for (const task of scenario.earlier) await world.runAlone(task)
  return world
}

/** Runs the scenario, and then a read with a higher token. Returns the world and what went wrong in it, if anything. */
export async function runScenario(
  scenario: Scenario,
  protocol: Protocol,
): Promise<{ readonly world: World; readonly violation: string | null }> {
  const { faults, interruptions, exists } = scenario
  const world = await prepareWorld(scenario, protocol)
  for (const task of scenario.concurrent) world.start(task)
  await world.scheduler.run(interruptions)
  const isUndisturbed = faults.timeoutRate === 0 && !world.scheduler.trace.some((line) => line.endsWith('dies'))
  const publishedBefore = world.published

  world.machines.a.faults = { ...noFaults, caches: faults.caches }
  const last = await world.runAlone({ kind: 'read', machine: 'a', token: 5 })
  const checks = [
    findViolation(world.history, exists ? 'original' : null),
    findUnexpectedError(world, faults),
    last?.result === 'ok' ? null : 'the last read failed',
    world.published === last?.content ? null : 'the last read did not repair the file',
    !isUndisturbed || world.warnings.length > 0 || publishedBefore === last?.content
      ? null
      : 'the file was left missing or outdated, although no process died',
    !exists || world.server.lookUp(guardedPath)?.permissions === privatePermissions
      ? null
      : 'the permissions were lost',
    findLeftovers(world),
  ]
  return { world, violation: checks.find((violation) => violation !== null) ?? null }
}

export const anyRestoreTool = fc.constantFrom(...restoreTools)

/**
 * Takes a backup before the concurrent tasks, and restores it after them. No process dies and no request times out,
 * because a write that has not finished may still take effect after a restore.
 */
export async function runRestore(
  scenario: Scenario,
  tool: RestoreTool,
): Promise<{ readonly world: World; readonly violation: string | null }> {
  const faults = { ...scenario.faults, timeoutRate: 0 }
  const world = await prepareWorld({ ...scenario, faults, exists: true }, currentProtocol)
  const backup = backUp(world.server)
  for (const task of scenario.concurrent) world.start(task)
  await world.scheduler.run({ ...scenario.interruptions, deathRate: 0 })
  restore(world.server, backup, tool)
  const restored = world.published
  const read = await world.runAlone({ kind: 'read', machine: 'server', token: 5 })
  const isKept = world.published === restored && (read?.result === 'file_conflict' || read?.content === restored)
  return { world, violation: isKept ? null : `the restore with ${tool.name} was undone` }
}

function findUnexpectedError({ history }: World, { timeoutRate }: ClientFaults): string | null {
  const expected = ['ok', 'running', 'token_stale', ...(timeoutRate > 0 ? ['Error: EIO'] : [])]
  const failed = history.find(({ result }) => !expected.includes(result))
  return failed === undefined ? null : `a ${failed.kind} failed with ${failed.result}`
}

function findLeftovers({ server }: World): string | null {
  const names = [...server.entries(fencePath).keys()]
  const versions = names.filter((name) => name.includes('-version-'))
  // The empty original of a first write that failed stays until a write succeeds.
  const kept = versions.length === 0 ? /^(nfs|token-0+5)$|-original-/ : /^(nfs|token-0+5)$|-version-|-receipt-/
  const receipts = names.filter((name) => name.includes('-receipt-'))
  const isTidy = versions.length <= 1 && receipts.length <= 1 && names.every((name) => kept.test(name))
  return isTidy ? null : `files were left: ${names.join(' ')}`
}
