// Runs the file guard of release 1.1.0 beside the current one in the model of NFS in nfs-model.
import t from 'tap'
import type * as FencedFile from '../../../src/guard/fenced-file.ts'
import { fileOf, releaseOf } from '../../support/releases/builds.ts'
import { fc } from '../../support/fast-check.ts'
import { guardedPath } from './model-file-system.ts'
import { backUp, restore, tar } from './nfs-model/backup.ts'
import { anyFaults, runScenario, scenarios } from './nfs-model/search.ts'
import { currentProtocol, writtenWorld } from './nfs-model/world.ts'
import type { Protocol } from './nfs-model/world.ts'

const released: typeof FencedFile = await import(fileOf(releaseOf('1.1.0'), 'guard/fenced-file.js'))

const releasedProtocol: Protocol = {
  read: async (file) => (await released.readWhole(file))?.toString() ?? null,
  write: released.writeFenced,
}

/** Gives the calls to the two releases in the order in which they start. The remaining calls use the current code. */
function mixedProtocol(isReleased: readonly boolean[]): Protocol {
  let calls = 0
  const next = (): Protocol => (isReleased[calls++] === true ? releasedProtocol : currentProtocol)
  return { read: (file) => next().read(file), write: (file, content) => next().write(file, content) }
}

t.test('calls of 1.1.0 and of the current code together behave like those of a fenced register', async () => {
  // Release 1.1.0 can remove the last version after a timeout.
  const faults = anyFaults.map((drawn) => ({ ...drawn, timeoutRate: 0 }))
  const choices = fc.array(fc.boolean(), { minLength: 14, maxLength: 14 })
  await fc.assert(
    fc.property(scenarios(faults), choices, async (scenario, isReleased) => {
      const mixed = mixedProtocol(isReleased)
      // Only the current code removes old receipts, so it makes the search's last read.
      const read: Protocol['read'] = (file) => (file.token === 5 ? currentProtocol : mixed).read(file)
      const { world, violation } = await runScenario(scenario, { ...mixed, read })
      if (violation !== null) throw new Error([violation, ...world.scheduler.trace].join('\n'))
    }),
    { numRuns: 500 },
  )
})

t.test('a call of 1.1.0 that publishes an old version over a newer one, and dies, causes no conflict', async (t) => {
  for (let steps = 0, isRunning = true; isRunning; steps++) {
    const world = await writtenWorld({}, mixedProtocol([false, true]))
    world.server.remove(guardedPath)
    const reader = world.start({ kind: 'read', machine: 'b', token: 2 })
    isRunning = await world.runSteps(reader, steps + 1)
    await world.runAlone({ kind: 'write', machine: 'a', token: 2 })
    if (await world.scheduler.runUntil(reader, /^rename/)) await world.scheduler.runStep(reader)
    world.scheduler.kill(reader)
    const read = await world.runAlone({ kind: 'read', machine: 'c', token: 3 })
    t.match(read, { result: 'ok', content: 'p3' }, `after ${steps} steps`)
  }
})

t.test('a restore is detected although 1.1.0 has read the file since the last write', async (t) => {
  const world = await writtenWorld({}, mixedProtocol([true, false, true]))
  const backup = backUp(world.server)
  await world.runAlone({ kind: 'write', machine: 'b', token: 2 })
  await world.runAlone({ kind: 'read', machine: 'a', token: 3 })
  restore(world.server, backup, tar)
  t.match(await world.runAlone({ kind: 'read', machine: 'c', token: 4 }), { result: 'file_conflict' })
  t.equal(world.published, 'p1')
})
