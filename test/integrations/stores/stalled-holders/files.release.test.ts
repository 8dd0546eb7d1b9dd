// Stalls the holders of a file on a local disk. ../nfs runs the same adapters on NFS.
import t from 'tap'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { fileOperations } from '../../../modules/guard/file-steps.ts'
import { commandAdapter, libraryAdapter } from './files.ts'
import { judgeGuards } from './suite.ts'

t.setTimeout(600_000)

t.test('a stalled holder loses no update of a local file', async (t) => {
  const directory = temporaryDirectory(t)
  const setup = { name: 'on a local disk', directories: { former: directory, successor: directory, disk: directory } }
  await judgeGuards(t, [
    libraryAdapter({ ...setup, steps: { former: fileOperations, successor: ['unlink', 'rename'] } }),
    commandAdapter({ ...setup, steps: { former: ['rename'], successor: ['rename'] } }),
  ])
})
