// Restores backups over a guarded file in the model of NFS in nfs-model. No call may undo a restore, and the guard must
// not mistake a crash or an overlapping call for one.
import t from 'tap'
import type { Test } from 'tap'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import { guardedPath } from './model-file-system.ts'
import { backUp, mirror, restore, restoreTools, tar } from './nfs-model/backup.ts'
import { anyFaults, anyRestoreTool, runRestore, scenarios } from './nfs-model/search.ts'
import { writtenWorld } from './nfs-model/world.ts'
import type { World } from './nfs-model/world.ts'

/** Checks that a read returns `p1` or reports a conflict, and that the file keeps that content. */
async function checkRestored(t: Test, world: World, message: string): Promise<void> {
  const read = await world.runAlone({ kind: 'read', machine: 'server', token: 9 })
  t.ok(read?.result === 'file_conflict' || read?.content === 'p1', message, { read })
  t.equal(world.published, 'p1', message)
}

t.test('no restore is undone, however the calls since the backup have overlapped', async () => {
  await fc.assert(
    fc.property(scenarios(anyFaults), anyRestoreTool, async (scenario, tool) => {
      const { world, violation } = await runRestore(scenario, tool)
      if (violation !== null) throw new Error([violation, ...world.scheduler.trace].join('\n'))
    }),
    { numRuns: runCount(400) },
  )
})

t.test('a restored version stops reads and writes, until one of the two contents is deleted', async (t) => {
  for (const keepsFile of [true, false]) {
    const world = await writtenWorld()
    const backup = backUp(world.server)
    await world.runAlone({ kind: 'write', machine: 'b', token: 2 })
    restore(world.server, backup, tar)
    for (const kind of ['read', 'write'] as const) {
      t.match(await world.runAlone({ kind, machine: 'b', token: 3 }), { result: 'file_conflict' })
    }
    t.equal(world.published, 'p1')
    if (keepsFile) world.removeEntries('write-')
    else world.server.remove(guardedPath)
    const expected = keepsFile ? 'p1' : 'p2'
    t.match(await world.runAlone({ kind: 'read', machine: 'b', token: 3 }), { result: 'ok', content: expected })
    t.equal(world.published, expected)
  }
})

t.test('a restore is not undone after a writer has died, at any step', async (t) => {
  for (const tool of restoreTools) {
    for (let steps = 0, isRunning = true; isRunning; steps++) {
      const world = await writtenWorld()
      const backup = backUp(world.server)
      // rsync keeps the version before the interrupted write as it is, which the guard cannot tell from no restore.
      if (tool.existing === 'update') await world.runAlone({ kind: 'write', machine: 'a', token: 1 })
      const writer = world.start({ kind: 'write', machine: 'b', token: 2 })
      isRunning = await world.runSteps(writer, steps)
      world.scheduler.kill(writer)
      restore(world.server, backup, tool)
      await checkRestored(t, world, `${tool.name} after ${steps} steps`)
    }
  }
})

t.test('a restore is not undone if the last write overlapped a call with its token, stalled at any step', async (t) => {
  for (const resumes of [true, false]) {
    for (let steps = 0, isRunning = true; isRunning; steps++) {
      const world = await writtenWorld()
      const backup = backUp(world.server)
      // The read has to publish the first version again, and could do so after the write.
      world.server.remove(guardedPath)
      const reader = world.start({ kind: 'read', machine: 'b', token: 2 })
      isRunning = await world.runSteps(reader, steps)
      const writer = world.start({ kind: 'write', machine: 'a', token: 2 })
      await world.scheduler.runUntil(writer)
      if (resumes && (await world.scheduler.runUntil(reader, /^rename/))) await world.scheduler.runStep(reader)
      world.scheduler.kill(reader)
      t.equal(world.published, writer, `the file does not go back after ${steps} steps`)
      restore(world.server, backup, { ...mirror, deletes: false })
      await checkRestored(t, world, `after ${steps} steps`)
    }
  }
})

t.test('a writer that dies at any step causes no conflict, after a complete restore or an edit in place', async (t) => {
  const changes = {
    restore: ({ server }: World) => restore(server, backUp(server), tar),
    edit: ({ server }: World) => server.overwrite(guardedPath, 'p1'),
  }
  for (const [name, change] of Object.entries(changes)) {
    for (let steps = 0, isRunning = true; isRunning; steps++) {
      const world = await writtenWorld()
      change(world)
      const writer = world.start({ kind: 'write', machine: 'b', token: 2 })
      isRunning = await world.runSteps(writer, steps)
      world.scheduler.kill(writer)
      if (!isRunning) t.match(world.history[1], { result: 'ok' })
      const read = await world.runAlone({ kind: 'read', machine: 'c', token: 3 })
      t.match(read, { result: 'ok', content: /^p[12]$/ }, `${name}, and ${steps} steps`)
    }
  }
})

t.test('a receipt whose version was deleted does not keep the guard from taking over the file', async (t) => {
  const world = await writtenWorld()
  world.removeEntries('write-0')
  t.match(await world.runAlone({ kind: 'update', machine: 'b', token: 2 }), { result: 'ok' })
  t.equal(world.published, 'p2')
})
