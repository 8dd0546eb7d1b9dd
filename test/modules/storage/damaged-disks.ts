// Builds small log and state databases, cleanly closed or crashed, and defines the allowed outcomes of damaging their
// files. An error on opening is always allowed, and so is a LevelDB abort, because the process has neither voted nor
// served. A database that opens must have its old contents.
import { join } from 'node:path'
import { unreachable } from '../../../src/base/assert.ts'
import { asIndex } from '../../../src/base/ids.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { openLevelStateStore } from '../../../src/storage/level-state-store.ts'
import { someEntries, someEntry, someHardState, someMeta, somePeer, someReplacement, write } from './builders.ts'
import { copyOf, fillLog } from './corrupt-files.ts'
import type { Probe, ProbeResult } from './probe-process.ts'
import { checkpointOf, commit, installAll, someRules } from './state-builders.ts'

export interface KnownDisk {
  readonly what: string
  readonly holds: 'log' | 'state'
  readonly directory: string
  /** The digest of its contents. */
  readonly digest: string
  /**
   * The digests of its earlier contents, newest last. A damaged disk that crashed may open with these, because a length
   * that points beyond the end of LevelDB's log looks like a torn write. The other nodes notice that (DESIGN 6).
   */
  readonly earlier: readonly string[]
}

/** Classifies the result of opening a damaged disk; null if the outcome is not allowed. */
export function outcomeOf(result: ProbeResult, disk: KnownDisk): 'sound' | 'earlier' | 'refused' | 'aborted' | null {
  switch (result.kind) {
    case 'opened':
      if (result.digest === disk.digest) return 'sound'
      return disk.earlier.includes(result.digest) ? 'earlier' : null
    case 'refused': {
      const isExpected = result.name === 'FormatVersionError' || result.name === refusalOf[disk.holds]
      return isExpected ? 'refused' : null
    }
    case 'aborted':
      return result.signal === 'SIGABRT' || result.signal === 'SIGSEGV' || result.signal === 'SIGBUS' ? 'aborted' : null
    case 'filled':
      return null
    default:
      return unreachable(result)
  }
}

const refusalOf = { log: 'DamagedError', state: 'DamagedStateError' } as const

/** The smallest buffer that LevelDB accepts, so that data soon moves to tables. */
const writeBufferBytes = 64 * 1024

/** A closed log of a hundred entries, partly in tables and partly in LevelDB's own log. */
export async function largeLog(directory: string, probe: Probe): Promise<KnownDisk> {
  const path = join(directory, 'log')
  for (const range of [
    { from: 1, to: 80 },
    { from: 81, to: 100 },
  ]) {
    const store = await openLevelLogStore(path, { writeBufferBytes })
    await fillLog(store, range)
    await store.close()
  }
  return { what: 'a log', holds: 'log', directory: path, digest: await digestOf(probe, 'log', path), earlier: [] }
}

/** A closed state of several generations, partly in tables and partly in LevelDB's own log. */
export async function largeState(directory: string, probe: Probe): Promise<KnownDisk> {
  const path = join(directory, 'state')
  const model = new Map(Array.from({ length: 150 }, (_, at) => [`r${at}`, `${at}`.padEnd(1000, 'value ')]))
  const store = await openLevelStateStore(path, { rules: someRules, writeBufferBytes })
  await commit(store, { before: '1' }, checkpointOf(new Map([['before', '1']])))
  await installAll(store, model, checkpointOf(model, { index: asIndex(20) }))
  await store.close()
  const reopened = await openLevelStateStore(path, { rules: someRules, writeBufferBytes })
  await commit(reopened, { r7: null, r8: 'changed' }, checkpointOf(without(model, 'r7').set('r8', 'changed')))
  await reopened.close()
  return { what: 'a state', holds: 'state', directory: path, digest: await digestOf(probe, 'state', path), earlier: [] }
}

/** A log with a few small writes of every kind: once as a crash leaves it, and once closed, with a table. */
export async function smallLogs(directory: string, probe: Probe): Promise<KnownDisk[]> {
  const path = join(directory, 'small-log')
  const store = await openLevelLogStore(path)
  const noted = { ...someEntry({ index: 4, term: 2 }), note: someReplacement }
  const digests = [await digestOf(probe, 'log', path)]
  for (const batch of [
    { meta: someMeta },
    { hardState: someHardState(1, 'n1'), entries: someEntries({ from: 1, to: 3 }) },
    { hardState: someHardState(2, 'n2'), truncateFrom: asIndex(3), entries: someEntries({ from: 3, to: 3, term: 2 }) },
    { entries: [noted], peers: [somePeer] },
    { trimTo: asIndex(2) },
    { entries: someEntries({ from: 5, to: 6, term: 2 }) },
  ]) {
    await write(store, batch)
    digests.push(await digestOf(probe, 'log', path))
  }
  const crashed = copyOf(path, 'crashed')
  await store.close()
  await (await openLevelLogStore(path)).close()
  return known('log', { crashed, closed: path }, digests)
}

/** A state database with three checkpoints and a snapshot: once as a crash leaves it, and once closed. */
export async function smallStates(directory: string, probe: Probe): Promise<KnownDisk[]> {
  const path = join(directory, 'small-state')
  const store = await openLevelStateStore(path, { rules: someRules })
  const digests = [await digestOf(probe, 'state', path)]
  const first = new Map(Object.entries({ a: '1', c: '2' }))
  const second = new Map(Object.entries({ a: '3', d: '4' }))
  const third = new Map(Object.entries({ x: '5', y: '6' }))
  const fourth = without(third, 'x').set('z', '7')
  for (const step of [
    () => commit(store, { a: '1', c: '2' }, checkpointOf(first)),
    () => commit(store, { a: '3', c: null, d: '4' }, checkpointOf(second, { index: asIndex(20) })),
    () => installAll(store, third, checkpointOf(third, { index: asIndex(30) })),
    () => commit(store, { x: null, z: '7' }, checkpointOf(fourth, { index: asIndex(40) })),
  ]) {
    await step()
    digests.push(await digestOf(probe, 'state', path))
  }
  const crashed = copyOf(path, 'crashed')
  await store.close()
  await (await openLevelStateStore(path, { rules: someRules })).close()
  return known('state', { crashed, closed: path }, digests)
}

function known(
  holds: KnownDisk['holds'],
  folders: { readonly crashed: string; readonly closed: string },
  digests: readonly string[],
): KnownDisk[] {
  const digest = digests.at(-1) ?? ''
  return [
    { what: `a ${holds} as a crash left it`, holds, directory: folders.crashed, digest, earlier: digests.slice(0, -1) },
    { what: `a closed ${holds}`, holds, directory: folders.closed, digest, earlier: [] },
  ]
}

async function digestOf(probe: Probe, holds: KnownDisk['holds'], directory: string): Promise<string> {
  const result = await probe.ask({ directory: copyOf(directory, 'reference'), holds, kind: 'open' })
  if (result.kind !== 'opened') throw new Error(`the undamaged disk does not open: ${JSON.stringify(result)}`)
  return result.digest
}

function without(model: ReadonlyMap<string, string>, key: string): Map<string, string> {
  const rest = new Map(model)
  rest.delete(key)
  return rest
}
