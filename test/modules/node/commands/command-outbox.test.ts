import { asClusterTime, asIndex, asLockName, asRequestId, asSequence, asToken } from '../../../../src/base/ids.ts'
import type { GrantResult } from '../../../../src/lockfsm/state/outcome.ts'
import { acquire, close, epoch, node, OutboxHarness, release, renewal, session } from './outbox-harness.ts'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { decodeCommand } from '../../../../src/codec/command.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { CommandOutbox } from '../../../../src/node/commands/command-outbox.ts'
import { splitBatch } from '../../../../src/node/commands/intake.ts'
import { collectGarbage } from '../../../support/collect-garbage.ts'

t.test('commands are numbered when they are first sent, in the order of their submission', async (t) => {
  const harness = new OutboxHarness()
  const first = harness.submit()
  const second = harness.submit()
  t.equal(first.number, null)
  t.same(harness.send(), [1, 2])
  t.same([first.number, second.number], [1, 2])
  harness.submit()
  t.same(harness.send(), [3], 'sent commands are not sent again over the same route')
  t.same(harness.send(), [])
})

t.test('H20 over a new route, pending commands are resent unchanged and in order, before new ones', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit()
  const first = harness.commands.nextBatch(true, 0)
  harness.apply(1)
  harness.submit()
  harness.commands.routeChanged()
  const again = harness.commands.nextBatch(true, 0)
  t.same(again?.commands.slice(0, 2), first?.commands.slice(1), 'byte for byte')
  t.same(
    again?.commands.map((bytes) => decodeCommand(bytes).commandId.number),
    [2, 3, 4],
  )
  t.not(again?.batch, first?.batch, 'in a batch with its own number')
})

t.test('a command gets its outcome, or fails when a later number is applied', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit()
  harness.send()
  harness.apply(2)
  t.same(harness.results, [['not done: no_leader'], ['done at 20'], []])
  harness.apply(2)
  harness.apply(1)
  t.same(harness.results, [['not done: no_leader'], ['done at 20'], []], 'nothing is learned twice')
})

t.test('a queued command learns its outcome later, whatever is applied in between', async (t) => {
  const harness = new OutboxHarness()
  harness.submit(acquire)
  harness.submit()
  harness.send()
  harness.apply(1, { kind: 'queued' })
  harness.apply(2)
  harness.apply(1, { kind: 'detached', requestId: asRequestId('r') })
  t.same(harness.results, [['queued at 10', 'detached at 10'], ['done at 20']])
  t.equal(harness.commands.size, 0)
})

t.test('a queued command that will get no outcome can be forgotten, and then takes no memory', async (t) => {
  const harness = new OutboxHarness()
  harness.submit(acquire)
  harness.send()
  harness.apply(1, { kind: 'queued' })
  t.equal(harness.commands.size, 1)
  harness.commands.forget(1)
  t.equal(harness.commands.size, 0)
})

t.test('canceled commands are freed even if nothing can be sent', async (t) => {
  const { commands } = new OutboxHarness()
  const submissions = Array.from({ length: 100 }, () => {
    const submission = { command: release, settled: () => {} }
    commands.submit(submission).tryCancel()
    return new WeakRef(submission)
  })
  await setImmediate()
  collectGarbage()
  t.equal(submissions.filter((submission) => submission.deref() !== undefined).length, 0)
})

t.test('a command has definitely failed if its only batch was rejected', async (t) => {
  const harness = new OutboxHarness()
  harness.submit()
  harness.send()
  harness.commands.rejected(1, 'no_leader', [1])
  t.same(harness.results, [['not done: no_leader']])
  t.equal(harness.commands.size, 0)
})

t.test('H18 a command that was sent twice and rejected once may have been applied', async (t) => {
  const harness = new OutboxHarness()
  harness.submit()
  harness.send()
  harness.commands.routeChanged()
  harness.send()
  harness.commands.rejected(2, 'overloaded', [1])
  t.same(harness.results, [[]], 'the first batch may be in a log')
  harness.commands.rejected(2, 'overloaded', [1])
  t.same(harness.results, [[]], 'the same refusal counts once')
  harness.commands.rejected(1, 'no_leader', [1])
  t.same(harness.results, [['not done: no_leader']], 'every batch was refused')
})

t.test('H18 a command that was rejected for lack of disk space may have been applied from another batch', async (t) => {
  const harness = new OutboxHarness()
  harness.submit()
  harness.send()
  harness.commands.routeChanged()
  harness.send()
  t.equal(harness.commands.rejected(2, 'disk_low', [1]), true, 'it is sent again after a pause')
  t.same(harness.results, [[]])
  harness.commands.rejected(1, 'disk_low', [1])
  t.same(harness.results, [['not done: disk_low']])
})

t.test('H18 a rejected command that may be in a log is resent with all later ones, before new ones', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 2; count++) harness.submit()
  harness.send()
  harness.commands.routeChanged()
  harness.send()
  harness.submit()
  harness.commands.rejected(2, 'no_leader', [1])
  t.same(harness.send(), [1, 2, 3])
  t.same(harness.results, [[], [], []])
})

t.test('H18 commands that an overloaded leader accepted after a rejected one are not resent with it', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit(count === 1 ? release : acquire)
  harness.send()
  harness.commands.routeChanged()
  harness.send()
  harness.submit()
  for (let batch = 2; batch < 6; batch++) {
    t.equal(harness.commands.rejected(batch, 'overloaded', [1]), true, 'the next batch should wait')
    t.same(harness.send(), batch === 2 ? [1, 4] : [1], 'before new commands')
  }
  t.same(harness.results, [[], [], [], []])
})

t.test('H18 a late rejection of an earlier copy causes no new batch', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 2; count++) harness.submit()
  harness.send()
  harness.commands.routeChanged()
  harness.send()
  t.equal(harness.commands.rejected(1, 'no_leader', [1, 2]), false)
  t.same(harness.send(), [])
  t.same(harness.results, [[], []])
})

t.test('after an overload, the next batch waits if it would only be rejected again', async (t) => {
  const harness = new OutboxHarness()
  harness.submit(acquire)
  harness.submit()
  harness.send()
  t.equal(
    harness.commands.rejected(1, 'overloaded', [1]),
    false,
    'nothing is sent again, and there may be room for others',
  )
  t.equal(harness.commands.rejected(1, 'overloaded', [2]), true, 'there was no room, not even in the reserve')
})

/** About 4 KiB, so a thousand of them fill the window of 4 MiB. */
/** These fill the window of bytes before the window of work. */
const large: Command = { ...acquire, metadata: 'm'.repeat(4096), owner: 'o'.repeat(128) }
const windowBytes = 4 * 1024 * 1024

t.test('commands without a result are limited by a window, and the rest follows as results arrive', async (t) => {
  const harness = new OutboxHarness()
  const count = 3000
  for (let made = 0; made < count; made++) harness.submit(large)
  let applied = 0
  let seen = 0
  while (applied < count) {
    const numbers = harness.send()
    t.equal(numbers[0], seen + 1)
    seen += numbers.length
    if ((seen - applied) * 4096 > windowBytes) throw new Error(`${seen - applied} of 4 KiB are under way`)
    t.same(harness.send(), [])
    while (applied < seen) harness.apply(++applied)
  }
  t.equal(harness.results.filter(([result]) => result?.startsWith('done')).length, count)
})

t.test('H20 over a new route, commands are resent within the window, in order, before new ones', async (t) => {
  const harness = new OutboxHarness()
  for (let made = 0; made < 1500; made++) harness.submit(large)
  const first = harness.send()
  harness.apply(100)
  const more = harness.send()
  t.equal(more.length, 100, 'each result makes room for another command')
  const late = harness.submit()
  harness.commands.routeChanged()
  const again = harness.send()
  t.equal(again[0], 101)
  t.equal(again.length, first.length)
  t.equal(late.tryCancel(), true, 'it was not sent yet')
  harness.commands.rejected(3, 'no_leader', again)
  t.same(harness.send(), again, 'refused commands free their room')
  harness.apply(again.at(-1) ?? 0)
  t.equal(harness.send()[0], (again.at(-1) ?? 0) + 1)
})

t.test('the rejection of one command does not affect the others of its batch', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit()
  harness.send()
  harness.commands.rejected(1, 'overloaded', [2])
  t.same(harness.results, [[], ['not done: overloaded'], []])
  t.same(harness.send(), [], 'nothing is sent twice because of it')
  harness.apply(1)
  harness.apply(3)
  t.same(harness.results, [['done at 10'], ['not done: overloaded'], ['done at 30']])
})

t.test('a command can be canceled only if it was never sent', async (t) => {
  const harness = new OutboxHarness()
  const first = harness.submit()
  const second = harness.submit()
  t.equal(first.tryCancel(), true)
  t.same(harness.send(), [1])
  t.equal(second.number, 1, 'only commands that are sent get a number')
  t.equal(second.tryCancel(), false)
})

t.test('an abandoned command is not resent, but its result is still reported', async (t) => {
  const harness = new OutboxHarness()
  const first = harness.submit()
  harness.submit()
  harness.send()
  first.abandon()
  harness.commands.routeChanged()
  t.same(harness.send(), [2])
  harness.apply(1)
  t.same(harness.results, [['done at 10'], []])
})

t.test('a node that is not ready holds back acquires and new sessions, and nothing else', async (t) => {
  const harness = new OutboxHarness()
  harness.submit(acquire)
  const opening = { requestId: asRequestId('o'), ttlMs: 1, name: null, metadata: null, submittedAt: asClusterTime(0) }
  harness.submit({ kind: 'openSession', supportsRevoke: false, ...opening })
  const third = harness.submit(close)
  t.same(harness.send(false), [1])
  t.equal(third.number, 1)
  t.same(harness.send(true), [2, 3])
})

t.test('commands that were sent before are resent even if the node is not ready', async (t) => {
  const harness = new OutboxHarness()
  harness.submit(acquire)
  harness.send(true)
  harness.commands.routeChanged()
  t.same(harness.send(false), [1])
})

t.test('a caller whose command failed can submit it again immediately', async (t) => {
  const commands = new CommandOutbox({
    node,
    epoch: () => epoch,
    clusterTime: () => asClusterTime(0),
    limitValidity: () => ({ submittedAt: asClusterTime(0) }),
    lastBatch: 0,
  })
  const submit = (): void => {
    commands.submit({
      command: release,
      settled: ({ kind }) => {
        if (kind === 'notDone') submit()
      },
    })
  }
  submit()
  commands.nextBatch(true, 0)
  commands.rejected(1, 'no_leader', [1])
  const again = commands.nextBatch(true, 0)
  t.same(
    again?.commands.map((bytes) => decodeCommand(bytes).commandId),
    [{ node, epoch, number: 2 }],
    'as a new command',
  )
})

t.test('20,000 commands are canceled or rejected without a noticeable delay', async (t) => {
  const harness = new OutboxHarness()
  const count = 20_000
  const submit = () =>
    Array.from({ length: count }, () =>
      harness.commands.submit({ command: renewal, priority: 'renewal', settled: () => {} }),
    )
  const toTakeBack = submit()
  const since = process.cpuUsage()
  t.ok(toTakeBack.every((submitted) => submitted.tryCancel()))
  submit()
  harness.commands.nextBatch(true, 0)
  harness.commands.rejected(
    1,
    'no_leader',
    Array.from({ length: count }, (_, position) => position + 1),
  )
  t.equal(harness.commands.size, 0)
  // The CPU time of this process, which does not depend on how busy the machine is.
  const tookMs = process.cpuUsage(since).user / 1000
  t.ok(tookMs < 1500, `${Math.round(tookMs)} ms`)
})

t.test('H15 a command is stamped when it is first sent, and every copy carries that time', async (t) => {
  const harness = new OutboxHarness()
  const submittedAt = () => {
    const [bytes] = harness.commands.nextBatch(true, 0)?.commands ?? []
    const command = bytes === undefined ? null : decodeCommand(bytes).command
    return command?.kind === 'acquire' ? command.submittedAt : null
  }
  harness.submit(acquire)
  harness.time = asClusterTime(70_000)
  t.equal(submittedAt(), 70_000, 'the time of the submission does not matter, because nothing was sent then')
  harness.time = asClusterTime(140_000)
  harness.commands.routeChanged()
  t.equal(submittedAt(), 70_000)
})

t.test('a large batch is split into parts in order, and a large command gets a part of its own', async (t) => {
  const commands = [100, 200_000, 100_000, 300_000, 1].map((bytes) => new Uint8Array(bytes))
  const parts = splitBatch({ batch: 7, commands })
  t.same(
    parts.map((part) => part.commands.map(({ length }) => length)),
    [[100, 200_000, 100_000], [300_000], [1]],
  )
  t.ok(parts.every(({ batch }) => batch === 7))
})

// ---- snapshot installs (H19)

const granted: GrantResult = {
  kind: 'granted',
  lock: asLockName('x'),
  session,
  requestId: asRequestId('r'),
  mode: 'exclusive',
  sequence: asSequence(5),
  token: asToken(9),
  ttlMs: 2000,
  validForMs: 1000,
}

/** Installs a snapshot that covers our commands up to `number`. `told` gives the results that its state reveals. */
function install(
  harness: OutboxHarness,
  number: number,
  results: Readonly<Record<number, 'queued' | 'granted'>> = {},
): number[] {
  const asked: number[] = []
  harness.commands.installed(number, asIndex(500), (_, own) => {
    asked.push(own)
    const result = results[own]
    if (result === undefined) return null
    return result === 'queued' ? { kind: 'queued' } : granted
  })
  return asked
}

t.test(
  'H19 the result of a command that a snapshot skipped is unknown, unless the state has its attempt',
  async (t) => {
    const harness = new OutboxHarness()
    for (let count = 0; count < 4; count++) harness.submit(acquire)
    harness.send()
    t.same(install(harness, 3, { 1: 'granted', 2: 'queued' }), [1, 2, 3])
    t.same(harness.results, [['granted at 500'], ['queued at 500'], ['unknown'], []])
    harness.apply(2, granted)
    t.same(
      harness.results[1],
      ['queued at 500', 'granted at 20'],
      'it learns its outcome like one that was queued here',
    )
  },
)

t.test('H19 a snapshot does not affect commands with later numbers, whose results are still to come', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 4; count++) harness.submit()
  harness.send()
  install(harness, 2)
  t.same(harness.results, [['unknown'], ['unknown'], [], []])
  harness.commands.routeChanged()
  t.same(harness.send(), [3, 4], 'they are sent again')
  harness.apply(4)
  t.same(harness.results.slice(2), [['not done: no_leader'], ['done at 40']])
})

t.test('H19 after a snapshot, a queued command keeps waiting only if the state still has its attempt', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit(acquire)
  harness.send()
  for (const number of [1, 2, 3]) harness.apply(number, { kind: 'queued' })
  t.same(install(harness, 3, { 1: 'queued', 2: 'granted' }), [1, 2, 3])
  t.same(harness.results, [['queued at 10'], ['queued at 20', 'granted at 500'], ['queued at 30', 'unknown']])
  t.equal(harness.commands.size, 1, 'the first, which does not learn twice that it is queued')
  harness.apply(1, granted)
  t.same(harness.results[0], ['queued at 10', 'granted at 10'])
})

t.test('H19 a snapshot that has applied none of our commands changes nothing', async (t) => {
  const harness = new OutboxHarness()
  harness.submit()
  harness.send()
  t.same(install(harness, 0), [])
  t.same(harness.results, [[]])
  t.same(harness.send(), [], 'it is still on its route')
})

t.test('an install does not affect commands that were never sent, and numbers continue', async (t) => {
  const harness = new OutboxHarness()
  harness.submit()
  harness.send()
  const unsent = harness.submit()
  install(harness, 1)
  t.same(harness.results, [['unknown'], []])
  t.same(harness.send(), [2])
  t.equal(unsent.number, 2)
})

t.test('H24 when an epoch ends, sent commands fail, and the result of queued ones is unknown', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit(acquire)
  harness.send()
  harness.apply(1, { kind: 'queued' })
  harness.submit(acquire)
  harness.commands.epochEnded()
  t.match(harness.results, [[/^queued/, 'unknown'], [/not done|notApplied/], [/not done|notApplied/], { length: 0 }])
  t.equal(harness.commands.size, 1, 'what was not sent belongs to the new epoch')
})

t.test('an identity gets a quarter of the window, keeps its order, and is overtaken by others', async (t) => {
  const harness = new OutboxHarness()
  const submitAs = (identity: string) => harness.submit({ ...large, by: { identity, mayOperate: false, limit: 9 } })
  const ofAnn = Array.from({ length: 300 }, () => submitAs('ann'))
  const ofBob = submitAs('bob')
  const sent = harness.send().length
  t.ok(sent > 240 && sent <= 257, `${sent} commands of 4 KiB`)
  t.same([ofBob.number, ofAnn[sent - 1]?.number], [sent, null])
  harness.commands.routeChanged()
  t.equal(harness.send().length, sent, 'a new route has the same shares')
  for (let number = 1; number <= sent; number++) harness.apply(number)
  harness.send()
  t.same([ofAnn[sent - 1]?.number, ofAnn.at(-1)?.number], [sent + 1, 301])
})

t.test(
  "an identity's releases and renewals overtake its waiting acquires, but only up to a third of the window",
  async (t) => {
    const harness = new OutboxHarness()
    const by = { identity: 'ann', mayOperate: false, limit: 9 }
    for (let count = 0; count < 300; count++) harness.submit({ ...large, by })
    const acquiring = harness.submit({ ...acquire, by })
    const released = harness.submit({ ...release, by })
    const sent = harness.send()
    t.same([acquiring.number, released.number], [null, sent.length])
    const more = Array.from({ length: 20_000 }, () => harness.submit({ ...renewal, by }))
    harness.send()
    t.same([more[1000]?.number, more.at(-1)?.number], [sent.length + 1001, null])
  },
)
