// What a node must know about a command before it is applied, checked with generated commands of every kind.
import t from 'tap'
import { consumesSpace, costOf, isStamped, leasesOf } from '../../../../src/lockfsm/rules/commands.ts'
import { entryCostMax } from '../../../../src/lockfsm/rules/work-budget.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { fc } from '../../../support/fast-check.ts'
import { anyCommand } from '../commands.ts'

const commands = await fc.sample(anyCommand, { numRuns: 2000, seed: 1 })

function kindsOf(isSelected: (command: Command) => boolean): readonly string[] {
  return [...new Set(commands.filter(isSelected).map(({ kind }) => kind))].sort()
}

t.test('while space is low, only commands that store something new are rejected', async (t) => {
  const storing = ['acquire', 'announceSchedule', 'changeLocks', 'openSession', 'proclaim', 'retryRun', 'runNow']
  t.same(kindsOf(consumesSpace), storing)
})

t.test('while space is low, a Redis key can still be read, renewed and deleted', async (t) => {
  const transactions = commands.filter((command) => command.kind === 'changeLocks')
  const storesValue = (command: Command): boolean => /"value":"/.test(JSON.stringify(command))
  const misjudged = transactions.filter((command) => consumesSpace(command) !== storesValue(command))
  t.same(misjudged, [])
  t.same(new Set(transactions.map(consumesSpace)), new Set([true, false]))
})

t.test('H15 a node stamps exactly the commands that can be too old', async (t) => {
  const misjudged = kindsOf((command) => isStamped(command) !== 'submittedAt' in command)
  t.same(misjudged, [])
})

t.test('H74 a command costs at least one unit for each record that it names', async (t) => {
  const recordCountOf = (command: Command): number => {
    if (command.kind === 'acquire') return 1 + (command.others?.length ?? 0)
    if (command.kind === 'startQuarantine') return 1
    return Object.values(command).find(Array.isArray)?.length ?? 1
  }
  const tooCheap = kindsOf((command) => !(costOf(command) >= recordCountOf(command)))
  t.same(tooCheap, [])
})

t.test('H74 few commands share an entry if each affects a whole lock, job or scope', async (t) => {
  const affectsMany = (command: Command): boolean => {
    if (command.kind === 'revokeLock' || command.kind === 'breakLock') return command.token === null
    if (command.kind === 'forgetRuns') return command.run === null
    return ['pause', 'resume', 'shortenQuarantine'].includes(command.kind)
  }
  const isHeavy = (command: Command): boolean => costOf(command) >= entryCostMax / 4
  const misjudged = kindsOf((command) => isHeavy(command) !== affectsMany(command) || costOf(command) > entryCostMax)
  t.same(misjudged, [])
})

t.test('S5 the quarantine of a restore learns of every lease that a command can start or extend', async (t) => {
  const leasing = kindsOf((command) => leasesOf(command).length > 0)
  t.same(leasing, ['acquire', 'changeLocks', 'openSession', 'renewGrant', 'renewSessions'])
  for (const command of commands.filter((each) => each.kind === 'changeLocks').slice(0, 50)) {
    const expiring = command.keys.filter(
      ({ change }) => change !== null && 'ttlMs' in change && typeof change.ttlMs === 'number',
    )
    const leased = leasesOf(command).flatMap(({ locks = [] }) => locks)
    t.same(
      leased,
      expiring.map(({ lock }) => lock),
    )
  }
})
