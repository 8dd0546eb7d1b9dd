// Tests how `holdfast top` renders snapshots.
import t from 'tap'
import type { ClusterStatus } from '../../../src/client/calls/responses.ts'
import type { LockSummary } from '../../../src/cli/output/lock-tables.ts'
import type { NodeStatus } from '../../../src/cli/output/node-status.ts'
import { widthOf } from '../../../src/cli/output/table.ts'
import { screenOf } from '../../../src/cli/output/top-screen.ts'
import type { Size, Snapshot } from '../../../src/cli/output/top-screen.ts'
import { clusterStatus } from '../../support/cluster-status.ts'

const ids = ['n1', 'n2', 'n3']
const defaultSize = { columns: 100, rows: 30 }

function view(self: string, leader: string | null, commitIndex: number): ClusterStatus {
  return clusterStatus({
    self,
    leader,
    term: 4,
    members: ids.map((id) => ({
      id,
      httpUrl: `http://${id}`,
      role: id === leader ? 'leader' : 'follower',
      reachable: id !== 'n3',
      peerUrl: `tcp://${id}:7200`,
      matchIndex: null,
      learner: false,
      program: '2.0.0',
    })),
    commitIndex,
    appliedIndex: commitIndex,
    log: { bytes: 3 * 1024 * 1024 },
  })
}

function lock(name: string, facts: { heldMs?: number; queueLength?: number; owner?: string }): LockSummary {
  const { heldMs, queueLength = 0, owner = 'worker' } = facts
  const rest = { session: null, owner, mode: 'exclusive', token: 5, sequence: 6, expiresInMs: 9000 } as const
  return { lock: name, queueLength, holders: heldMs === undefined ? [] : [{ ...rest, heldMs, metadata: null }] }
}

function snapshot(facts: Partial<Snapshot> & { commitIndex?: number }): Snapshot {
  const nodes: readonly NodeStatus[] = [
    { kind: 'answered', url: 'http://n1', view: view('n1', 'n1', facts.commitIndex ?? 100) },
    { kind: 'answered', url: 'http://n2', view: view('n2', 'n1', 100) },
    { kind: 'silent', url: 'http://n3', why: 'down' },
  ]
  return { at: new Date('2026-01-02T03:04:05Z'), monotonicMs: 0, nodes, locks: [], isCut: false, ...facts }
}

function text(now: Snapshot, before: Snapshot | null = null, size: Size = defaultSize): string {
  return screenOf(now, before, size)
    .map((line) => line.text)
    .join('\n')
}

t.test('top shows the cluster, the locks that are held longest, and the longest queues', async (t) => {
  const locks = [
    lock('young', { heldMs: 2000, queueLength: 3 }),
    lock('old', { heldMs: 3_700_000 }),
    lock('orphan', { queueLength: 1 }),
  ]
  const now = snapshot({ locks, monotonicMs: 2000, commitIndex: 500 })
  t.equal(
    text(now, snapshot({})),
    `holdfast 03:04:05   leader n1, term 4   2 of 3 nodes   200 entries/s

NODE  ROLE      TERM  LEADER  COMMIT  APPLIED  LOG      ADDRESS    VERSION
n1    leader    4     n1      500     500      3.0 MiB  http://n1  2.0.0
n2    follower  4     n1      100     100      3.0 MiB  http://n2  2.0.0
n3    down      -     -       -       -        -        http://n3  -

HELD 2, longest first
LOCK   HOLDER  TOKEN  HELD   EXPIRES  WAITERS
old    worker  5      1h01m  in 9.0s  0
young  worker  5      2.0s   in 9.0s  3

QUEUES 2, 4 waiting, longest first
LOCK    WAITERS  HOLDER  TOKEN  HELD  STATE
young   3        worker  5      2.0s  -
orphan  1        -       -      -     -`,
  )
})

t.test('top shows the first pauses, and why a free lock is not granted', async (t) => {
  const pauses = ['a', 'b', 'c', 'd'].map((scope) => ({
    scope,
    reason: 'freeze',
    owner: 'dana',
    identity: null,
    pausedAt: '2026-01-02T03:00:00.000Z',
    endsAt: null,
    endsInMs: null,
  }))
  const locks: LockSummary[] = [
    { ...lock('a', { queueLength: 2 }), withheldBy: 'pause', pause: pauses[0] },
    { ...lock('x', { queueLength: 1 }), withheldBy: 'quarantine' },
  ]
  const screen = text(snapshot({ pauses, locks }))
  t.match(
    screen,
    /^PAUSES 4; run `holdfast pause`.*\nSCOPE .*\na +dana +2026\S+ +when resumed +freeze\nb .*\nc .*\n\n/m,
  )
  t.match(screen, /^a +2 .* paused\nx +1 .* in quarantine$/m)
})

t.test('a leader without a quorum is not shown as leader', async (t) => {
  const alone: readonly NodeStatus[] = [
    {
      kind: 'answered',
      url: 'http://n1',
      view: {
        ...view('n1', 'n1', 5),
        members: view('n1', 'n1', 5).members.map((member) => ({ ...member, reachable: member.id === 'n1' })),
      },
    },
    { kind: 'silent', url: 'http://n2', why: 'no answer' },
  ]
  t.match(
    text(snapshot({ nodes: alone, locks: null })),
    /no known leader {3}1 of 3 nodes[^]*no node that can be reached/,
  )
})

t.test('the output fits a screen of any size', async (t) => {
  const many = Array.from({ length: 500 }, (_, n) =>
    lock(`lock-${'x'.repeat(60)}-${n}`, { heldMs: n * 1000, queueLength: n % 7, owner: '名前'.repeat(30) }),
  )
  for (const size of [defaultSize, { columns: 40, rows: 12 }, { columns: 10, rows: 3 }, { columns: 1, rows: 1 }]) {
    const lines = screenOf(snapshot({ locks: many, isCut: true }), null, size)
    t.ok(lines.length <= size.rows, `${lines.length} lines`)
    for (const line of lines) t.ok(widthOf(line.text) <= size.columns, line.text)
  }
  const shown = text(snapshot({ locks: many, isCut: true }))
  t.match(shown, /HELD 500 of the first 500 by name/)
  // Both lists get some rows.
  t.match(shown, /QUEUES 428/)
})

t.test('if one list is short, the other gets its rows', async (t) => {
  const held = Array.from({ length: 100 }, (_, n) => lock(`held-${n}`, { heldMs: n }))
  t.equal(text(snapshot({ locks: held })).match(/^held-/gm)?.length, 18)
  const queued = Array.from({ length: 100 }, (_, n) => lock(`queued-${n}`, { queueLength: 1 + n }))
  t.equal(text(snapshot({ locks: queued })).match(/^queued-/gm)?.length, 18)
})

t.test('title lines are marked, so that they can be printed in bold', async (t) => {
  const lines = screenOf(snapshot({ locks: [lock('a', { heldMs: 1 })] }), null, defaultSize)
  t.same(
    lines.filter(({ isTitle }) => isTitle).map(({ text }) => text.split(' ')[0]),
    ['holdfast', 'NODE', 'HELD', 'LOCK', 'QUEUES'],
  )
})

t.test('top counts a node behind a gateway as running', async (t) => {
  const nodes = snapshot({}).nodes.with(1, { kind: 'silent', url: 'http://n2', why: 'behind gateway' })
  t.match(text(snapshot({ nodes })), /2 of 3 nodes/)
})
