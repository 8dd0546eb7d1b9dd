// Tests the file guard on a real NFS server with separate clients, all of which run in one guest kernel.
import t from 'tap'
import { runInGuest } from './guest.ts'

t.test('the file guard copes with caches, changes by hand, a full disk and a restart', (t) => runInGuest(t, 'behavior'))

t.test('a stalled holder loses no update on NFS, with the library or the CLI', (t) => runInGuest(t, 'stalled-holders'))
