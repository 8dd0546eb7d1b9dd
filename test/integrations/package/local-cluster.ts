// Checks that an installed package runs a local cluster, and splits it.
import { join } from 'node:path'
import type { Test } from 'tap'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { freePortRange } from '../../support/processes/process-cluster.ts'
import { splitOffLeader } from '../../support/processes/split-leader.ts'
import type { Project } from '../../support/projects.ts'

export async function splitsLocalCluster(t: Test, project: Project): Promise<void> {
  const base = await freePortRange(3)
  const start = (...words: string[]): RunningProcess => {
    const program = join(project.directory, 'node_modules/.bin/holdfast')
    return new RunningProcess(spawnForTest(program, ['dev', ...words], { cwd: project.directory }))
  }
  const cluster = start('--nodes', '3', '--faults', '--port', String(base + 1))
  t.teardown(() => cluster.signal('SIGKILL'))
  await cluster.waitForOutput('Control-C')
  await splitOffLeader(t, {
    url: (node) => `http://127.0.0.1:${base + node}`,
    run: async (...words) => (await start(...words).ended).out,
  })
  cluster.signal('SIGINT')
  t.match(await cluster.ended, { code: 0 })
}
