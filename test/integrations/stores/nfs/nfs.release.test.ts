// Tests the file guard on a real NFS server with separate clients, all of which run in one guest kernel.
import t from 'tap'
import { fileOf, latestRelease } from '../../../support/releases/builds.ts'
import { runInGuest } from './guest.ts'

t.test('the file guard copes with caches, changes by hand, a full disk and outages', (t) => runInGuest(t, 'behavior'))

t.test('the file guard discards neither a restore nor an edit during an update', (t) => runInGuest(t, 'other-tools'))

t.test('the latest release and the current code share a file on NFS', (t) =>
  runInGuest(t, 'releases', [fileOf(latestRelease, 'guard/index.js')]),
)

t.test('a stalled holder loses no update on NFS, with the library or the CLI', (t) => runInGuest(t, 'stalled-holders'))
