// Running processes of the current build load nothing from their installation.
import { readdirSync, unlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { current } from '../../support/releases/builds.ts'
import { testRunningProcesses } from '../../support/releases/installation.ts'

t.test('running processes are not affected when all their files are overwritten', async (t) => {
  // A process might hide the failure of a file by falling back to other code, so each file leaves a trace.
  const traces = temporaryDirectory(t)
  const change = (directory: string): void => {
    unlinkSync(join(directory, 'node_modules'))
    for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue
      const trace = JSON.stringify(join(traces, entry.name))
      const program = `process.getBuiltinModule('fs').writeFileSync(${trace}, ''); throw new Error('another release')`
      writeFileSync(join(entry.parentPath, entry.name), entry.name === 'package.json' ? '{}' : program)
    }
  }
  await testRunningProcesses(t, { build: current, change })
  t.same(readdirSync(traces), [], 'no new file was executed')
})
