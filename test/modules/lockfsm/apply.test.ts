import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import { asClusterTime, asClusterVersion, asRequestId } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { Table, sameCommandId, sortedRecords } from './table.ts'
import { anyHistory, anyLimits } from './commands.ts'
import { runCount } from '../../support/run-count.ts'

const anyVersion = fc.integer({ min: 1, max: newestClusterVersion }).map(asClusterVersion)

t.test('outcomes for others come before the outcome of the command that caused them', async (t) => {
  const table = new Table()
  const { token, lock } = table.hold()
  const next = table.numbered(table.acquireCommand({ waitMs: 5_000 }))
  const release = table.numbered({ kind: 'release', lock, token, session: null })
  const outcomes = table.entry(0, [next, release])
  t.match(outcomes, [
    { to: next.commandId, result: { kind: 'queued' } },
    { to: next.commandId, result: { kind: 'granted' } },
    { to: release.commandId, result: { kind: 'released' } },
  ])
})

t.test('everything due ends before the commands of the entry are applied', async (t) => {
  const table = new Table()
  const session = table.open(1_000)
  table.hold({ session })
  const renewal = table.numbered({ kind: 'renewSessions', renewals: [] })
  const acquire = table.numbered(table.acquireCommand({}))
  t.match(table.entry(1_000, [renewal, acquire]).at(-1)?.result, { kind: 'granted', token: 2 })
})

t.test('time that runs backwards is a bug and stops the node', async (t) => {
  const table = new Table()
  table.at(5)
  t.throws(() => table.at(4), { name: 'AssertionFailure' })
})

t.test(
  'B118 B107 apply never throws and leaves a valid state for any well-typed commands with any numbers',
  async (t) => {
    await fc.assert(
      fc.property(anyLimits, anyVersion, anyHistory, (limits, version, entries) => {
        const state = createState({ ...defaultLimits, ...limits })
        state.version = version
        for (const { movedMs, commands } of entries) {
          const time = asClusterTime(state.time + movedMs)
          const before = { sequence: state.nextSequence, token: state.nextToken }
          const outcomes = apply(state, { time, commands })
          checkState(state)
          if (state.nextSequence < before.sequence || state.nextToken < before.token)
            throw new Error('a counter ran backwards')
          const due = nextDeadline(state)
          if (due !== null && due < time) throw new Error('something due was left over below the bound')
          checkAnswered(commands, outcomes)
        }
      }),
      { numRuns: runCount(300) },
    )
    t.pass()
  },
)

t.test('if two commands of an entry have the same number, the outcomes are those of the first', async (t) => {
  const table = new Table()
  table.hold()
  const requestId = asRequestId('awaited')
  const wait = table.numbered(table.acquireCommand({ waitMs: 5_000, requestId }))
  const commands = [wait, { commandId: wait.commandId, command: { kind: 'withdraw', attempts: [] } as const }]
  const outcomes = table.entry(0, commands)
  t.match(outcomes, [{ to: wait.commandId, result: { kind: 'queued' } }])
  checkAnswered(commands, [...outcomes, { to: wait.commandId, result: { kind: 'detached', requestId } }])
})

t.test('B118 the same entries give the same state and outcomes, and applying does not modify them', async (t) => {
  await fc.assert(
    fc.property(anyVersion, anyHistory, (version, entries) => {
      const a = createState(defaultLimits)
      const b = createState(defaultLimits)
      for (const { movedMs, commands } of entries) {
        const entry = { time: asClusterTime(a.time + movedMs), version, commands }
        const copy = structuredClone(entry)
        const outcomes = apply(a, entry)
        if (!isDeepStrictEqual(structuredClone(entry), copy)) throw new Error('a command was changed')
        if (!isDeepStrictEqual(apply(b, copy), outcomes)) throw new Error('outcomes differ')
      }
      if (sortedRecords(a).join() !== sortedRecords(b).join()) throw new Error('states differ')
    }),
    { numRuns: runCount(100) },
  )
  t.pass()
})

/**
 * Each applied command has exactly one outcome that is its own, and only an acquire has a second, after `queued`. If a
 * number comes again within the entry, the later command is not applied, and the outcomes are those of the first.
 */
function checkAnswered(commands: readonly NumberedCommand[], outcomes: ReturnType<typeof apply>): void {
  for (const [position, { commandId, command }] of commands.entries()) {
    if (commands.slice(0, position).some((earlier) => sameCommandId(earlier.commandId, commandId))) continue
    const own = outcomes.filter(({ to }) => sameCommandId(to, commandId)).map(({ result }) => result.kind)
    const isLaterAnswer = own.length === 2 && command.kind === 'acquire' && own[0] === 'queued' && own[1] !== 'queued'
    if (own.length > 1 && !isLaterAnswer) throw new Error(`${command.kind} was answered ${own.join()}`)
  }
}
