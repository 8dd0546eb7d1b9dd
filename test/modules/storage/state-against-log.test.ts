// Tests the startup check that the log and the state database are consistent (DESIGN 6).
import t from 'tap'
import { asClusterTime, asIndex, asTerm } from '../../../src/base/ids.ts'
import { checkChain, checkStateAgainstLog } from '../../../src/storage/startup-checks.ts'
import { DamagedError, type InstallMarker, type StoredLog } from '../../../src/storage/log-store.ts'
import { DamagedStateError, type StoredState } from '../../../src/storage/state-store.ts'
import type { Checkpoint } from '../../../src/codec/checkpoint.ts'
import { someHardState, someMeta, someTip } from './builders.ts'
import { checkpointOf } from './state-builders.ts'

/** A log that begins after entry 10 of term 2. Entries 11 to 15 are of term 2, and 16 to 20 of term 3. */
function someLog(fields: Partial<StoredLog> = {}): StoredLog {
  return {
    meta: someMeta,
    hardState: someHardState(3),
    start: { index: asIndex(10), term: asTerm(2), time: asClusterTime(100) },
    firstIndex: asIndex(11),
    lastIndex: asIndex(20),
    lastTime: asClusterTime(200),
    spans: [
      { term: asTerm(2), firstIndex: asIndex(11) },
      { term: asTerm(3), firstIndex: asIndex(16) },
    ],
    notes: [],
    installing: null,
    peers: [],
    ...fields,
  }
}

const wholeLog = someLog({
  start: { index: asIndex(0), term: asTerm(0), time: asClusterTime(0) },
  spans: [{ term: asTerm(2), firstIndex: asIndex(1) }],
})

function someState(generation: number, index: number | null, fields: Partial<Checkpoint> = {}): StoredState {
  if (index === null) return { generation, checkpoint: null }
  return { generation, checkpoint: checkpointOf(new Map(), { index: asIndex(index), ...fields }) }
}

const mark: InstallMarker = { ...someTip, index: asIndex(50), generation: 3 }

t.test('a state belongs to a log that holds the entry of its checkpoint or begins right after it', async (t) => {
  t.same(checkStateAgainstLog('n1', wholeLog, someState(0, null)), { kind: 'ok' }, 'nothing was ever trimmed')
  for (const index of [10, 11, 15])
    t.same(checkStateAgainstLog('n1', someLog(), someState(2, index)), { kind: 'ok' }, `${index}`)
  t.same(checkStateAgainstLog('n1', someLog(), someState(2, 20, { term: asTerm(3) })), { kind: 'ok' })
})

t.test('a trimmed log without a state needs a snapshot', async (t) => {
  t.same(checkStateAgainstLog('n1', someLog(), someState(0, null)), { kind: 'noState' })
})

t.test('H30 if the state is ahead of the log, and not because of an install, the log has lost entries', async (t) => {
  for (const log of [someLog(), someLog({ installing: { ...mark, generation: 9 } })]) {
    t.throws(() => checkStateAgainstLog('n1', log, someState(2, 21, { term: asTerm(3) })), {
      name: 'DamagedError',
      message: /checkpoint is at entry 21, but the log ends at entry 20.*must not rejoin the cluster/s,
    })
  }
})

t.test('if the log begins after the checkpoint of the state, only the state is damaged', async (t) => {
  t.throws(() => checkStateAgainstLog('n1', someLog(), someState(2, 9)), {
    name: 'DamagedStateError',
    message: /checkpoint is at entry 9, but the log begins after entry 10.*The log is intact/s,
  })
})

t.test('the disk is damaged if log and state disagree about the entry at the checkpoint', async (t) => {
  for (const [index, term] of [
    [10, 3],
    [15, 3],
    [16, 2],
  ] as const) {
    const check = (): object => checkStateAgainstLog('n1', someLog(), someState(2, index, { term: asTerm(term) }))
    t.throws(check, { name: 'DamagedError', message: new RegExp(`entry ${index} has term`) })
  }
  const checkpoint = checkpointOf(new Map())
  checkChain('n1', checkpoint, checkpoint.chain)
  t.throws(() => checkChain('n1', checkpoint, 'cd'.repeat(16)), {
    name: 'DamagedError',
    message: /entry 10 in the log is not the one/,
  })
})

t.test('H30 an install is finished if the state already has the new generation', async (t) => {
  const log = someLog({ installing: mark })
  t.same(checkStateAgainstLog('n1', log, someState(3, 50, { chain: mark.chain })), { kind: 'finishInstall' })
  for (const state of [someState(3, 51), someState(3, 50, { chain: 'cd'.repeat(16) }), someState(3, null)]) {
    t.throws(() => checkStateAgainstLog('n1', log, state), DamagedStateError, 'it is not the snapshot that was marked')
  }
})

t.test('if the state is a snapshot of a later term than the log knows of, the log has lost writes', async (t) => {
  const log = someLog({ installing: { ...mark, term: asTerm(4) } })
  t.throws(() => checkStateAgainstLog('n1', log, someState(3, 50, { chain: mark.chain })), {
    name: 'DamagedError',
    message: /a snapshot of term 4, but the log knows only of term 3/,
  })
  t.same(checkStateAgainstLog('n1', log, someState(2, 12)), { kind: 'discardInstall', hasState: true })
})

t.test('H30 an install is discarded if the state still has the old generation', async (t) => {
  const log = someLog({ installing: mark })
  t.same(checkStateAgainstLog('n1', log, someState(2, 12)), { kind: 'discardInstall', hasState: true })
  t.same(checkStateAgainstLog('n1', log, someState(0, null)), { kind: 'discardInstall', hasState: false })
  t.throws(
    () => checkStateAgainstLog('n1', log, someState(2, 9)),
    DamagedStateError,
    'the old state must belong to the log, too',
  )
})

t.test('if the state has a later generation than the log knows of, the log has lost writes', async (t) => {
  const check = (): object => checkStateAgainstLog('n1', someLog({ installing: mark }), someState(4, 12))
  t.throws(check, { name: 'DamagedError', message: /generation 4, but the log only 3/ })
  t.throws(check, DamagedError)
})
