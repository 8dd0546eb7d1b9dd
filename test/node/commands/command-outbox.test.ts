import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { decodeCommand } from '../../../src/codec/command.ts'
import { asClusterTime, asRequestId } from '../../../src/base/ids.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import { CommandOutbox } from '../../../src/node/commands/command-outbox.ts'
import { inParts } from '../../../src/node/commands/command-batch.ts'
import { acquire, Bench, close, node, release, epoch } from './command-outbox-bench.ts'

t.test('commands are numbered when they are first sent, in the order of their submission', async (t) => {
  const bench = new Bench()
  const [first, second] = [bench.submit(), bench.submit()]
  t.equal(first.number, null)
  t.same(bench.send(), [1, 2])
  t.same([first.number, second.number], [1, 2])
  bench.submit()
  t.same(bench.send(), [3], 'sent commands are not sent again over the same route')
  t.same(bench.send(), [])
})

t.test('H20 over a new route, pending commands are resent unchanged and in order, before new ones', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 3; count++) bench.submit()
  const first = bench.commands.nextBatch(true)
  bench.apply(1)
  bench.submit()
  bench.commands.routeChanged()
  const again = bench.commands.nextBatch(true)
  t.same(again?.commands.slice(0, 2), first?.commands.slice(1), 'byte for byte')
  t.same(
    again?.commands.map((bytes) => decodeCommand(bytes).commandId.number),
    [2, 3, 4],
  )
  t.not(again?.batch, first?.batch, 'in a batch with its own number')
})

t.test('a command gets its outcome, or fails when a later number is applied', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 3; count++) bench.submit()
  bench.send()
  bench.apply(2)
  t.same(bench.results, [['not done: no_leader'], ['done at 20'], []])
  bench.apply(2)
  bench.apply(1)
  t.same(bench.results, [['not done: no_leader'], ['done at 20'], []], 'nothing is learned twice')
})

t.test('a queued command learns its outcome later, whatever is applied in between', async (t) => {
  const bench = new Bench()
  bench.submit(acquire)
  bench.submit()
  bench.send()
  bench.apply(1, { kind: 'queued' })
  bench.apply(2)
  bench.apply(1, { kind: 'detached', requestId: asRequestId('r') })
  t.same(bench.results, [['queued at 10', 'detached at 10'], ['done at 20']])
  t.equal(bench.commands.size, 0)
})

t.test('a queued command that will get no outcome can be forgotten, and then takes no memory', async (t) => {
  const bench = new Bench()
  bench.submit(acquire)
  bench.send()
  bench.apply(1, { kind: 'queued' })
  t.equal(bench.commands.size, 1)
  bench.commands.forget(1)
  t.equal(bench.commands.size, 0)
})

t.test('canceled commands are freed even if nothing can be sent', async (t) => {
  setFlagsFromString('--expose-gc')
  const collectGarbage: unknown = runInNewContext('gc')
  if (typeof collectGarbage !== 'function') throw new Error('V8 has no gc()')
  const { commands } = new Bench()
  const submissions = Array.from({ length: 100 }, () => {
    const submission = { command: release, settled: () => {} }
    commands.submit(submission).takeBack()
    return new WeakRef(submission)
  })
  await setImmediate()
  collectGarbage()
  t.equal(submissions.filter((submission) => submission.deref() !== undefined).length, 0)
})

t.test('a command has definitely failed if its only batch was rejected', async (t) => {
  const bench = new Bench()
  bench.submit()
  bench.send()
  bench.commands.refused(1, 'no_leader', [1])
  t.same(bench.results, [['not done: no_leader']])
  t.equal(bench.commands.size, 0)
})

t.test('H18 a command that was sent twice and rejected once may have been applied', async (t) => {
  const bench = new Bench()
  bench.submit()
  bench.send()
  bench.commands.routeChanged()
  bench.send()
  bench.commands.refused(2, 'overloaded', [1])
  t.same(bench.results, [[]], 'the first batch may be in a log')
  bench.commands.refused(2, 'overloaded', [1])
  t.same(bench.results, [[]], 'the same refusal counts once')
  bench.commands.refused(1, 'no_leader', [1])
  t.same(bench.results, [['not done: no_leader']], 'every batch was refused')
})

t.test('H18 a command that was rejected for lack of disk space may have been applied from another batch', async (t) => {
  const bench = new Bench()
  bench.submit()
  bench.send()
  bench.commands.routeChanged()
  bench.send()
  t.equal(bench.commands.refused(2, 'disk_low', [1]), true, 'it is sent again after a pause')
  t.same(bench.results, [[]])
  bench.commands.refused(1, 'disk_low', [1])
  t.same(bench.results, [['not done: disk_low']])
})

t.test('H18 a rejected command that may be in a log is resent with all later ones, before new ones', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 2; count++) bench.submit()
  bench.send()
  bench.commands.routeChanged()
  bench.send()
  bench.submit()
  bench.commands.refused(2, 'no_leader', [1])
  t.same(bench.send(), [1, 2, 3])
  t.same(bench.results, [[], [], []])
})

t.test('H18 commands that an overloaded leader accepted after a rejected one are not resent with it', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 3; count++) bench.submit(count === 1 ? release : acquire)
  bench.send()
  bench.commands.routeChanged()
  bench.send()
  bench.submit()
  for (let batch = 2; batch < 6; batch++) {
    t.equal(bench.commands.refused(batch, 'overloaded', [1]), true, 'the next batch should wait')
    t.same(bench.send(), batch === 2 ? [1, 4] : [1], 'before new commands')
  }
  t.same(bench.results, [[], [], [], []])
})

t.test('H18 a late rejection of an earlier copy causes no new batch', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 2; count++) bench.submit()
  bench.send()
  bench.commands.routeChanged()
  bench.send()
  t.equal(bench.commands.refused(1, 'no_leader', [1, 2]), false)
  t.same(bench.send(), [])
  t.same(bench.results, [[], []])
})

t.test('after an overload, the next batch waits if it would only be rejected again', async (t) => {
  const bench = new Bench()
  bench.submit(acquire)
  bench.submit()
  bench.send()
  t.equal(
    bench.commands.refused(1, 'overloaded', [1]),
    false,
    'nothing is sent again, and there may be room for others',
  )
  t.equal(bench.commands.refused(1, 'overloaded', [2]), true, 'there was no room, not even in the reserve')
})

/** About 4 KiB, so a thousand of them fill the window of 4 MiB. */
const large: Command = { ...acquire, metadata: 'm'.repeat(4096) }
const windowBytes = 4 * 1024 * 1024

t.test('commands without a result are limited by a window, and the rest follows as results arrive', async (t) => {
  const bench = new Bench()
  const count = 3000
  for (let made = 0; made < count; made++) bench.submit(large)
  let [applied, seen] = [0, 0]
  while (applied < count) {
    const numbers = bench.send()
    t.equal(numbers[0], seen + 1)
    seen += numbers.length
    if ((seen - applied) * 4096 > windowBytes) throw new Error(`${seen - applied} of 4 KiB are under way`)
    t.same(bench.send(), [])
    while (applied < seen) bench.apply(++applied)
  }
  t.equal(bench.results.filter(([result]) => result?.startsWith('done')).length, count)
})

t.test('H20 over a new route, commands are resent within the window, in order, before new ones', async (t) => {
  const bench = new Bench()
  for (let made = 0; made < 1500; made++) bench.submit(large)
  const first = bench.send()
  bench.apply(100)
  const more = bench.send()
  t.equal(more.length, 100, 'each result makes room for another command')
  const late = bench.submit()
  bench.commands.routeChanged()
  const again = bench.send()
  t.equal(again[0], 101)
  t.equal(again.length, first.length)
  t.equal(late.takeBack(), true, 'it was not sent yet')
  bench.commands.refused(3, 'no_leader', again)
  t.same(bench.send(), again, 'refused commands free their room')
  bench.apply(again.at(-1) ?? 0)
  t.equal(bench.send()[0], (again.at(-1) ?? 0) + 1)
})

t.test('the rejection of one command does not affect the others of its batch', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 3; count++) bench.submit()
  bench.send()
  bench.commands.refused(1, 'overloaded', [2])
  t.same(bench.results, [[], ['not done: overloaded'], []])
  t.same(bench.send(), [], 'nothing is sent twice because of it')
  bench.apply(1)
  bench.apply(3)
  t.same(bench.results, [['done at 10'], ['not done: overloaded'], ['done at 30']])
})

t.test('a command can be canceled only if it was never sent', async (t) => {
  const bench = new Bench()
  const [first, second] = [bench.submit(), bench.submit()]
  t.equal(first.takeBack(), true)
  t.same(bench.send(), [1])
  t.equal(second.number, 1, 'only commands that are sent get a number')
  t.equal(second.takeBack(), false)
})

t.test('an abandoned command is not resent, but its result is still reported', async (t) => {
  const bench = new Bench()
  const first = bench.submit()
  bench.submit()
  bench.send()
  first.abandon()
  bench.commands.routeChanged()
  t.same(bench.send(), [2])
  bench.apply(1)
  t.same(bench.results, [['done at 10'], []])
})

t.test('a node that is not ready holds back acquires and new sessions, and nothing else', async (t) => {
  const bench = new Bench()
  bench.submit(acquire)
  const opening = { requestId: asRequestId('o'), ttlMs: 1, name: null, metadata: null, submittedAt: asClusterTime(0) }
  bench.submit({ kind: 'openSession', supportsRevoke: false, ...opening })
  const third = bench.submit(close)
  t.same(bench.send(false), [1])
  t.equal(third.number, 1)
  t.same(bench.send(true), [2, 3])
})

t.test('commands that were sent before are resent even if the node is not ready', async (t) => {
  const bench = new Bench()
  bench.submit(acquire)
  bench.send(true)
  bench.commands.routeChanged()
  t.same(bench.send(false), [1])
})

t.test('a caller whose command failed can submit it again immediately', async (t) => {
  const commands = new CommandOutbox({ node, epoch: () => epoch, clusterTime: () => asClusterTime(0), lastBatch: 0 })
  const submit = (): void => {
    commands.submit({
      command: release,
      settled: ({ kind }) => {
        if (kind === 'notDone') submit()
      },
    })
  }
  submit()
  commands.nextBatch(true)
  commands.refused(1, 'no_leader', [1])
  const again = commands.nextBatch(true)
  t.same(
    again?.commands.map((bytes) => decodeCommand(bytes).commandId),
    [{ node, epoch, number: 2 }],
    'as a new command',
  )
})

t.test('20,000 commands are canceled or rejected without a noticeable delay', async (t) => {
  const bench = new Bench()
  const count = 20_000
  const submit = () =>
    Array.from({ length: count }, () => bench.commands.submit({ command: release, settled: () => {} }))
  const [toTakeBack, since] = [submit(), process.cpuUsage()]
  t.ok(toTakeBack.every((submitted) => submitted.takeBack()))
  submit()
  bench.commands.nextBatch(true)
  bench.commands.refused(
    1,
    'no_leader',
    Array.from({ length: count }, (_, position) => position + 1),
  )
  t.equal(bench.commands.size, 0)
  // The CPU time of this process, which does not depend on how busy the machine is.
  const tookMs = process.cpuUsage(since).user / 1000
  t.ok(tookMs < 1500, `${Math.round(tookMs)} ms`)
})

t.test('H15 a command is stamped when it is first sent, and every copy carries that time', async (t) => {
  const bench = new Bench()
  const submittedAt = () => {
    const [bytes] = bench.commands.nextBatch(true)?.commands ?? []
    const command = bytes === undefined ? null : decodeCommand(bytes).command
    return command?.kind === 'acquire' ? command.submittedAt : null
  }
  bench.submit(acquire)
  bench.time = asClusterTime(70_000)
  t.equal(submittedAt(), 70_000, 'the time of the submission does not matter, because nothing was sent then')
  bench.time = asClusterTime(140_000)
  bench.commands.routeChanged()
  t.equal(submittedAt(), 70_000)
})

t.test('a large batch is split into parts in order, and a large command gets a part of its own', async (t) => {
  const commands = [100, 200_000, 100_000, 300_000, 1].map((bytes) => new Uint8Array(bytes))
  const parts = inParts({ batch: 7, commands })
  t.same(
    parts.map((part) => part.commands.map(({ length }) => length)),
    [[100, 200_000, 100_000], [300_000], [1]],
  )
  t.ok(parts.every(({ batch }) => batch === 7))
})
