// Tests the lease manager on the user's thread: its deadlines, its callbacks and its messages to the renewer.
import t from 'tap'
import { RenewingLeaseManager } from '../../../../../src/client/leases/renewal/lease-manager.ts'
import type { Lease, LeaseHandle, LinkEvents } from '../../../../../src/client/leases/renewal/lease-manager.ts'
import type { FromRenewer, ToRenewer } from '../../../../../src/client/leases/renewal/messages.ts'
import type { Instant } from '../../../../../src/client/runtime/clock.ts'
import { HoldfastError, lostExitCode } from '../../../../../src/client/types/errors.ts'

/** A lease manager in virtual time. The test plays the renewer at the other end of its link. */
class Harness {
  now = 0
  /** The total time suspended; null to simulate a system without a clock that includes suspension. */
  suspendedMs: number | null = null
  readonly posted: ToRenewer[] = []
  /** Messages from the renewer that the manager has not read yet. */
  readonly unread: FromRenewer[] = []
  readonly exits: number[] = []
  readonly lost: HoldfastError[] = []
  killsAt: number | null = null
  connections = 0
  /** Whether the link to the renewer was closed. */
  isClosed = false
  events: LinkEvents | null = null
  readonly #timers = new Set<{ readonly at: number; readonly fire: () => void; readonly keepsAlive: boolean }>()
  readonly leases = new RenewingLeaseManager({
    clock: { now: () => this.instant },
    setTimer: (delayMs, fire) => this.#setTimer(delayMs, fire, true),
    setBackgroundTimer: (delayMs, fire) => this.#setTimer(delayMs, fire, false),
    connect: (events) => {
      this.connections++
      this.events = events
      return {
        post: (message) => void this.posted.push(JSON.parse(JSON.stringify(message))),
        receive: () => this.unread.shift(),
        close: async () => {
          this.isClosed = true
        },
      }
    },
    exit: (code) => void this.exits.push(code),
    killAfter: (delayMs) => {
      this.killsAt = this.now + delayMs
      return { cancel: () => (this.killsAt = null) }
    },
  })

  get instant(): Instant {
    return { monotonicMs: this.now, sinceBootMs: this.suspendedMs === null ? null : this.now + this.suspendedMs }
  }

  hold(lease: Partial<Lease> = {}): LeaseHandle {
    const sentAt = this.instant
    return this.leases.hold({
      what: { kind: 'lock', lock: 'x', token: 7 },
      ttlMs: 3000,
      sentAt,
      validForMs: 2990,
      onLost: 'abort',
      lost: (reason) => void this.lost.push(reason),
      ...lease,
    })
  }

  renewed(id: number, sentAtMs: number): void {
    const sentAt = { monotonicMs: sentAtMs, sinceBootMs: null }
    this.unread.push({ kind: 'renewed', sentAt, leases: [{ id, validForMs: 2990, requests: null, lost: 0 }] })
  }

  /** The event loop runs: due timers fire, but nothing reads the unread messages. */
  pass(ms: number): void {
    const until = this.now + ms
    for (;;) {
      const [first] = [...this.#timers].filter(({ at }) => at <= until).sort((one, other) => one.at - other.at)
      if (first === undefined) break
      this.#timers.delete(first)
      this.now = Math.max(this.now, first.at)
      first.fire()
    }
    this.now = until
  }

  /** The event loop is blocked: time passes, and no timer fires. */
  block(ms: number): void {
    this.now += ms
  }

  /** The number of timers that keep the process alive. */
  get timers(): number {
    return [...this.#timers].filter(({ keepsAlive }) => keepsAlive).length
  }

  #setTimer(delayMs: number, fire: () => void, keepsAlive: boolean) {
    const timer = { at: this.now + delayMs, fire, keepsAlive }
    this.#timers.add(timer)
    return { cancel: () => void this.#timers.delete(timer) }
  }
}

t.test('hold() tells the renewer about the lease synchronously', async (t) => {
  const bench = new Harness()
  bench.block(5)
  bench.hold()
  bench.hold({ what: { kind: 'session', session: 's-1' }, onLost: 'kill' })
  const valid = { from: { monotonicMs: 5, sinceBootMs: null }, ms: 2990 }
  t.same(bench.posted, [
    {
      kind: 'hold',
      lease: { id: 1, what: { kind: 'lock', lock: 'x', token: 7 }, ttlMs: 3000, valid, onLost: 'abort' },
    },
    { kind: 'hold', lease: { id: 2, what: { kind: 'session', session: 's-1' }, ttlMs: 3000, valid, onLost: 'kill' } },
  ])
  t.equal(bench.connections, 1)
})

t.test('a lease counts as held until a margin before its deadline, and then is lost once', async (t) => {
  const bench = new Harness()
  const kept = bench.hold()
  t.equal(kept.remainingMs(), 2840)
  bench.pass(2839)
  t.equal(kept.remainingMs(), 1)
  t.same(bench.lost, [])
  bench.pass(1)
  t.match(bench.lost, [{ code: 'lock_lost', details: { lock: 'x', token: 7 } }])
  t.equal(kept.remainingMs(), 0)
  bench.pass(5000)
  t.equal(bench.lost.length, 1)
  t.match(bench.posted.at(-1), { kind: 'givenUp', id: 1 })
  t.equal(bench.timers, 0)
})

t.test('after the event loop was blocked, unread renewals are read before a lease is declared lost', async (t) => {
  const bench = new Harness()
  const kept = bench.hold()
  bench.block(3500)
  bench.renewed(1, 2900)
  // The manager's timer fires before the renewer's message is delivered.
  bench.pass(0)
  t.same(bench.lost, [])
  t.equal(kept.remainingMs(), 2900 + 2840 - 3500)
  bench.block(2000)
  bench.renewed(1, 4000)
  t.equal(kept.remainingMs(), 4000 + 2840 - 5500, 'also if remainingMs() comes first')
})

t.test('the first remainingMs() after the deadline reports the loss', async (t) => {
  const bench = new Harness()
  const kept = bench.hold()
  bench.block(60_000)
  t.equal(kept.remainingMs(), 0)
  t.equal(bench.lost.length, 1)
})

t.test(
  'after a suspension the lease manager checks the deadlines itself, without a message from the renewer',
  async (t) => {
    const bench = new Harness()
    bench.suspendedMs = 0
    bench.hold()
    const forgotten = bench.hold()
    bench.pass(1000)
    bench.suspendedMs = 60_000
    forgotten.forget()
    bench.pass(99)
    bench.pass(1)
    t.equal(bench.lost.length, 1)
    t.equal(bench.timers, 0, 'it stops when no lease is left')
    const kept = bench.hold({ validForMs: 100_000, ttlMs: 100_000 })
    bench.suspendedMs += 5000
    bench.pass(10_000)
    t.equal(bench.lost.length, 1, 'a lease that outlasts the suspension is kept')
    t.ok(kept.remainingMs() > 83_000)
    bench.pass(kept.remainingMs() - 1)
    t.equal(bench.lost.length, 1)
    bench.pass(100)
    t.equal(bench.lost.length, 2, 'and is lost at its deadline, which includes the suspension')
  },
)

t.test('suspensions add up, even if each is too short for the clocks to show it', async (t) => {
  const bench = new Harness()
  bench.suspendedMs = 0
  const lease = bench.hold({ validForMs: 100_000, ttlMs: 100_000 })
  for (let count = 0; count < 200; count++) {
    bench.suspendedMs += 5
    bench.pass(100)
  }
  bench.pass(lease.remainingMs() + 100)
  t.equal(bench.lost.length, 1)
})

t.test('an old renewal does not shorten a lease, and a renewal of another lease does not change it', async (t) => {
  const bench = new Harness()
  const kept = bench.hold()
  const other = bench.hold()
  bench.block(100)
  bench.renewed(1, 100)
  bench.renewed(1, -1000)
  bench.renewed(9, 100)
  t.equal(kept.remainingMs(), 2840)
  t.equal(other.remainingMs(), 2740)
})

t.test('when a node says that a lease has ended, it is lost at once, and the reason says how it ended', async (t) => {
  const bench = new Harness()
  const kept = bench.hold()
  bench.events?.received({ kind: 'lost', id: 1, why: { kind: 'ended', code: 'token_stale', endedBy: 'expired' } })
  t.match(bench.lost, [{ code: 'lock_lost', message: /token_stale, expired/, details: { endedBy: 'expired' } }])
  t.ok(bench.lost[0] instanceof HoldfastError)
  t.equal(kept.remainingMs(), 0)
})

t.test('a forgotten lease is never reported as lost', async (t) => {
  const bench = new Harness()
  const kept = bench.hold()
  kept.forget()
  t.equal(kept.remainingMs(), 0)
  t.match(bench.posted.at(-1), { kind: 'forget', id: 1 })
  bench.events?.received({ kind: 'lost', id: 1, why: { kind: 'deadline', lastFailure: null } })
  bench.pass(10_000)
  t.same(bench.lost, [])
  t.equal(bench.timers, 0)
})

t.test('with onLost exit, the process exits after the lost callback, even if the callback throws', async (t) => {
  const bench = new Harness()
  const order: string[] = []
  bench.hold({ onLost: 'exit', lost: () => void order.push(`told, ${bench.exits.length} exits`) })
  bench.pass(2840)
  t.same(order, ['told, 0 exits'])
  t.same(bench.exits, [lostExitCode])
  bench.hold({
    onLost: 'exit',
    lost: () => {
      throw new Error('of the user')
    },
  })
  t.throws(() => bench.pass(3000), /of the user/)
  t.equal(bench.exits.length, 2)
})

t.test('if the renewer crashes, a new one gets all leases with their latest deadlines', async (t) => {
  const bench = new Harness()
  bench.hold()
  const other = bench.hold()
  bench.block(500)
  bench.renewed(1, 400)
  bench.pass(0)
  bench.leases.hold({
    what: { kind: 'session', session: 's-1' },
    ttlMs: 3000,
    sentAt: { monotonicMs: 500, sinceBootMs: null },
    validForMs: 2990,
    onLost: 'abort',
    lost: () => {},
  })
  other.forget()
  const [first] = bench.unread
  if (first !== undefined) bench.events?.received(first)
  bench.posted.length = 0
  bench.events?.crashed()
  t.equal(bench.connections, 1)
  bench.pass(100)
  t.equal(bench.connections, 2)
  t.match(bench.posted, [
    { kind: 'hold', lease: { id: 1, valid: { from: { monotonicMs: 400 } } } },
    { kind: 'hold', lease: { id: 3 } },
  ])
  bench.events?.crashed()
  bench.pass(199)
  t.equal(bench.connections, 2, 'a longer pause, since the last renewer never answered')
  bench.pass(1)
  t.equal(bench.connections, 3)
})

t.test('no renewer may renew a fixed deadline, or a lease that was left to expire', async (t) => {
  const bench = new Harness()
  const fixedIds = () =>
    bench.posted.splice(0).flatMap((sent) => (sent.kind === 'hold' && sent.lease.isFixed ? sent.lease.id : []))
  bench.hold()
  bench.hold({ isFixed: true })
  bench.hold().letExpire()
  t.same(fixedIds(), [2])
  bench.events?.crashed()
  bench.pass(100)
  t.same(fixedIds(), [2, 3])
})

t.test('close() forgets all leases and starts no new renewer', async (t) => {
  const bench = new Harness()
  const kept = bench.hold()
  await bench.leases.close()
  t.match(bench.posted.at(-1), { kind: 'forget', id: 1 })
  t.equal(kept.remainingMs(), 0)
  bench.events?.crashed()
  bench.pass(60_000)
  t.equal(bench.connections, 1)
  t.same(bench.lost, [])
})

t.test('a lease that is left to expire is lost at its deadline, even after close()', async (t) => {
  const bench = new Harness()
  const kept = bench.hold({ onLost: 'exit' })
  kept.letExpire()
  t.same(bench.posted.at(-1), { kind: 'runOut', id: 1 })
  t.equal(bench.timers, 0, 'it does not keep the process alive')
  await bench.leases.close()
  t.equal(bench.isClosed, false)
  bench.block(1000)
  t.equal(kept.remainingMs(), 1840)
  bench.events?.received({ kind: 'lost', id: 1, why: { kind: 'deadline', lastFailure: null } })
  t.match(bench.lost, [{ code: 'lock_lost' }])
  t.same(bench.exits, [lostExitCode])
  await bench.leases.close()
  t.equal(bench.isClosed, false, 'the renewer ends the process if it cannot exit')
})

t.test('a lease that is left to expire ends the process on time without the renewer, and no earlier', async (t) => {
  for (const other of ['none', 'held', 'forgotten', 'closed']) {
    const bench = new Harness()
    const session = other === 'none' ? null : bench.hold({ validForMs: 60_000 })
    bench.hold({ onLost: 'exit' }).letExpire()
    if (other === 'forgotten') session?.forget()
    if (other === 'closed') await bench.leases.close()
    t.equal(bench.timers, other === 'held' ? 1 : 0, `only a held lease keeps the process alive: ${other}`)
    bench.pass(2839)
    t.same(bench.exits, [])
    bench.pass(1)
    t.same(bench.exits, [lostExitCode])
  }
})

t.test('a lease that is left to expire notices a suspension, also one before the next lease is held', async (t) => {
  const bench = new Harness()
  bench.suspendedMs = 0
  bench.hold({ onLost: 'exit' }).letExpire()
  bench.suspendedMs = 5000
  bench.hold()
  bench.pass(1)
  t.same(bench.exits, [lostExitCode])
})

t.test('close() keeps the renewer while it has to end the process, and only then', async (t) => {
  const bench = new Harness()
  const lost = bench.hold({ onLost: 'kill' })
  bench.pass(2900)
  t.equal(lost.remainingMs(), 0)
  await bench.leases.close()
  t.equal(bench.isClosed, false, 'lost, and not yet killed')

  const other = new Harness()
  const left = other.hold({ onLost: 'kill' })
  left.letExpire()
  await other.leases.close()
  t.equal(other.isClosed, false)
  left.forget()
  t.equal(other.isClosed, true)
})

t.test('a lease that replaces another keeps the later deadline', async (t) => {
  const bench = new Harness()
  const first = bench.hold()
  bench.block(2000)
  bench.renewed(1, 1900)
  const sentAt = { monotonicMs: 0, sinceBootMs: null }
  const second = bench.hold({ sentAt, before: first.valid() })
  t.equal(second.remainingMs(), first.remainingMs())
  t.match(bench.posted.at(-1), { lease: { id: 2, valid: { from: { monotonicMs: 1900 }, ms: 2990 } } })
})

t.test('when the endpoints belong to another cluster, all leases are lost at once', async (t) => {
  const bench = new Harness()
  const held = [bench.hold(), bench.hold()]
  bench.leases.moveTo('restored')
  t.same(bench.posted.at(-1), { kind: 'moved', cluster: 'restored' })
  t.match(bench.lost, [{ code: 'lock_lost', message: /another cluster/ }, { code: 'lock_lost' }])
  t.same(
    held.map((each) => each.remainingMs()),
    [0, 0],
  )
})

t.test('a late renewal is reported with the time that is left and the last failure', async (t) => {
  const bench = new Harness()
  const troubles: unknown[] = []
  bench.hold({ late: (trouble) => troubles.push(trouble) })
  bench.block(2000)
  bench.events?.received({ kind: 'late', id: 1, why: 'no route' })
  const message = 'lock x will be lost in 840 ms unless a renewal succeeds: no route'
  t.same(troubles, [{ kind: 'renewal_late', lock: 'x', message }])
  t.same(bench.lost, [])
  bench.pass(840)
  t.match(bench.lost, [{ message: /before its deadline; the last attempt failed: no route/ }])
})

t.test(
  "with onLost: 'kill', the user's thread kills the process by the deadline if the renewer does not",
  async (t) => {
    const world = new Harness()
    const handle = world.hold({ onLost: 'kill' })
    world.pass(2900)
    t.equal(world.killsAt, 2975)
    handle.forget()
    t.equal(world.killsAt, null, 'unless the lease is forgotten')
  },
)
