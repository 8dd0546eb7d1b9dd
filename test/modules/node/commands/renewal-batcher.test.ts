import t from 'tap'
import { asIndex, asSessionId } from '../../../../src/base/ids.ts'
import type { SessionRenewal } from '../../../../src/lockfsm/state/command.ts'
import type { SessionRenewed } from '../../../../src/lockfsm/state/outcome.ts'
import type { CommandResult, Submission, CommandHandle } from '../../../../src/node/commands/submission.ts'
import { RenewalBatcher } from '../../../../src/node/commands/renewal-batcher.ts'

/** Renewals over a simulated route. */
class Harness {
  readonly sent: Submission[] = []
  readonly results: CommandResult[][] = []
  readonly renewals = new RenewalBatcher({
    submit: (submission) => {
      this.sent.push(submission)
      return { number: this.sent.length, tryCancel: () => false, abandon: () => {} }
    },
  })

  renew(...names: string[]): CommandHandle {
    const results: CommandResult[] = []
    this.results.push(results)
    const renewals = names.map((name) => ({ session: asSessionId(name), ttlMs: null }))
    return this.renewals.submit({
      command: { kind: 'renewSessions', renewals },
      settled: (result) => results.push(result),
    })
  }

  /** The sessions in each command that was sent so far. */
  get batches(): string[] {
    return this.sent.map(({ command }) => sessionsOf(command.kind === 'renewSessions' ? command.renewals : []))
  }

  /** For each client call, the sessions that its result reports as renewed. */
  get renewed(): (string | null)[] {
    return this.results.map(([result]) => {
      if (result?.kind !== 'outcome' || result.result.kind !== 'sessionsRenewed') return result?.kind ?? null
      return sessionsOf(result.result.renewals)
    })
  }

  succeed(position: number): void {
    const command = this.sent[position]?.command
    if (command?.kind !== 'renewSessions') throw new Error('no such command')
    const renewals = command.renewals.map(({ session }): SessionRenewed => ({
      session,
      ttlMs: 1,
      validForMs: 1,
      requests: 0,
    }))
    const result = { kind: 'sessionsRenewed' as const, renewals }
    this.sent[position]?.settled({ kind: 'outcome', index: asIndex(5), result })
  }
}

function sessionsOf(renewals: readonly (SessionRenewal | SessionRenewed)[]): string {
  return renewals.map(({ session }) => session).join(' ')
}

t.test('L5 a batch has the priority of a renewal', async (t) => {
  const harness = new Harness()
  harness.renew('s-1')
  harness.renewals.flush(1000)
  t.match(harness.sent, [{ priority: 'renewal' }])
})

t.test('the first renewal is sent at once, and those of the next 50 ms together', async (t) => {
  const harness = new Harness()
  harness.renew('s-1')
  harness.renewals.flush(1000)
  t.same(harness.batches, ['s-1'])
  harness.renew('s-2')
  harness.renewals.flush(1010)
  harness.renew('s-3')
  harness.renewals.flush(1049)
  t.same(harness.batches, ['s-1'])
  t.equal(harness.renewals.wakeAt, 1050)
  harness.renewals.flush(1050)
  t.same(harness.batches, ['s-1', 's-2 s-3'])
  t.equal(harness.renewals.wakeAt, Infinity)
})

t.test('H1 a renewal gets its result from the command that carried it, and from no other', async (t) => {
  const harness = new Harness()
  harness.renew('s-1', 's-2')
  harness.renewals.flush(0)
  harness.renew('s-1')
  harness.renewals.flush(60)
  harness.succeed(0)
  t.same(harness.renewed, ['s-1 s-2', null], 'nothing is known yet of the second renewal of s-1')
  harness.succeed(1)
  t.same(harness.renewed, ['s-1 s-2', 's-1'])
})

t.test('H1 a command carries only renewals that arrived before it was sent', async (t) => {
  const harness = new Harness()
  harness.renew('s-1')
  harness.renew('s-2')
  harness.renewals.flush(0)
  harness.renew('s-3')
  harness.renew('s-1')
  t.same(harness.batches, ['s-1 s-2'], 'later renewals do not join it')
  harness.renewals.flush(50)
  t.same(harness.batches, ['s-1 s-2', 's-3 s-1'])
  harness.succeed(0)
  t.same(harness.renewed, ['s-1', 's-2', null, null], 'each call learns its own part')
  harness.succeed(1)
  t.same(harness.renewed, ['s-1', 's-2', 's-3', 's-1'])
})

t.test('if a batched command fails, every call in it gets the failure', async (t) => {
  const harness = new Harness()
  harness.renew('s-1')
  harness.renew('s-2')
  harness.renewals.flush(0)
  harness.sent[0]?.settled({ kind: 'notDone', code: 'no_leader' })
  t.same(harness.renewed, ['notDone', 'notDone'])
})

t.test('a renewal can be canceled only if it was not sent', async (t) => {
  const harness = new Harness()
  const first = harness.renew('s-1')
  const second = harness.renew('s-2')
  t.equal(first.tryCancel(), true)
  t.equal(first.tryCancel(), false, 'only once')
  harness.renewals.flush(0)
  t.equal(second.tryCancel(), false)
  t.same(harness.batches, ['s-2'])
})

t.test('waiting renewals are sent in commands of about 1,000, and no call is split', async (t) => {
  const harness = new Harness()
  const names = (count: number) => Array.from({ length: count }, (_, number) => `s-${number}`)
  for (let call = 0; call < 5; call++) harness.renew(...names(450))
  harness.renewals.flush(0)
  t.same(
    harness.batches.map((pack) => pack.split(' ').length),
    [1350, 900],
  )
})

t.test('20,000 renewals are canceled without a noticeable delay', async (t) => {
  const harness = new Harness()
  const submitted = Array.from({ length: 20_000 }, (_, number) => harness.renew(`s-${number}`))
  const since = process.cpuUsage()
  t.ok(submitted.every((renewal) => renewal.tryCancel()))
  // The CPU time of this process, which does not depend on how busy the machine is.
  const tookMs = process.cpuUsage(since).user / 1000
  t.ok(tookMs < 1000, `${Math.round(tookMs)} ms`)
  t.equal(harness.renewals.wakeAt, Infinity)
})
