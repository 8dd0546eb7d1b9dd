// Part of the LogStore conformance suite: the cluster version that a log reports, from entry notes and snapshots.
import type { Test } from 'tap'
import { asClusterVersion, asIndex, firstClusterVersion } from '../../../src/base/ids.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import type { InstallMarker } from '../../../src/storage/log-store.ts'
import {
  comparable,
  type NewDisk,
  readWhole,
  someEntries,
  someEntry,
  someHardState,
  someMeta,
  someTip,
  write,
} from './builders.ts'

const mark: InstallMarker = { ...someTip, generation: 3 }

export function testVersions(t: Test, newDisk: NewDisk): void {
  t.test(
    'a log starts at version 1, and reports an upgraded version as soon as the upgrade entry is stored',
    async (t) => {
      const open = newDisk(t)
      const store = await open()
      t.equal(store.version, firstClusterVersion)
      const entries = [someEntry({ index: 1 }), raise(2, 2)]
      await write(store, { meta: someMeta, hardState: someHardState(1), entries })
      t.equal(store.version, 2)
      await store.close()
      const reopened = await open()
      t.equal(reopened.version, 2)
      t.same((await readWhole(reopened)).entries, entries.map(comparable))
      await reopened.close()
    },
  )

  t.test('H41 the version stays when the upgrade entry is trimmed or truncated', async (t) => {
    for (const change of [{ trimTo: asIndex(2) }, { truncateFrom: asIndex(2) }]) {
      const open = newDisk(t)
      const store = await open()
      await write(store, {
        meta: someMeta,
        hardState: someHardState(1),
        entries: [someEntry({ index: 1 }), raise(2, 2)],
      })
      await write(store, change)
      await write(store, { meta: { ...someMeta, bootstrapped: true } })
      await store.close()
      const reopened = await open()
      t.equal(reopened.version, 2)
      await reopened.close()
    }
  })

  t.test('a snapshot install can increase the version but never lowers it', async (t) => {
    for (const [snapshot, after] of [
      [3, 3],
      [1, 2],
    ] as const) {
      const open = newDisk(t)
      const store = await open()
      const entries = [raise(1, 2), ...someEntries({ from: 2, to: 3 })]
      await write(store, { meta: someMeta, hardState: someHardState(2), entries })
      await write(store, { installing: mark })
      await write(store, { installed: { start: mark, keepsTail: false, version: asClusterVersion(snapshot) } })
      await store.close()
      const reopened = await open()
      t.equal(reopened.version, after)
      await reopened.close()
    }
  })
}

function raise(index: number, version: number): Entry {
  return { ...someEntry({ index }), note: { kind: 'versionRaised', version: asClusterVersion(version) } }
}
