// Runs in the guest: the suite of stalled holders, with each holder on its own NFS client.
import t from 'tap'
import { fileOperations } from '../../../modules/guard/file-steps.ts'
import { commandAdapter, libraryAdapter } from '../stalled-holders/files.ts'
import { judgeGuards } from '../stalled-holders/suite.ts'
import { hasSeparateCaches, sharedDirectory, version3, version41 } from './mounts.ts'

for (const mount of [version3, version41]) {
  t.test(`a stalled holder loses no update on ${mount.name}`, async (t) => {
    t.ok(hasSeparateCaches(mount))
    const { a, b, server } = sharedDirectory(mount)
    const setup = { name: `on ${mount.name}`, directories: { former: a, successor: b, disk: server } }
    // A process is slow to start in the guest.
    const blocksForMs = 60_000
    const library = libraryAdapter({ ...setup, steps: { former: fileOperations, successor: ['rename'] } })
    const command = {
      ...commandAdapter({ ...setup, steps: { former: ['rename'], successor: ['rename'] } }),
      blocksForMs,
    }
    // The command makes the same calls as the library, so one version of NFS is enough for it.
    await judgeGuards(t, mount === version41 ? [library, command] : [library])
  })
}
