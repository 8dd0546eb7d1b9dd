// Checks the file guard against the model of NFS in nfs-model: by a random search, and with scripted histories.
import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import { fencePath, guardedPath } from './model-file-system.ts'
import { noFaults } from './nfs-model/client.ts'
import type { ClientFaults } from './nfs-model/client.ts'
import { findViolation } from './nfs-model/judge.ts'
import { anyFaults, runScenario, scenarios } from './nfs-model/search.ts'
import { currentProtocol, localProtocol, World, writtenWorld } from './nfs-model/world.ts'
import type { Protocol } from './nfs-model/world.ts'

const commit = /^rename .* to .*-version-/
const publication = /^(move aside \/etc\/file|rename .* to \/etc\/file)$/

t.test(
  'on NFS, calls behave like those of a fenced register, whatever the clients cache, repeat or move aside',
  async (t) => {
    const results = new Set<string>()
    await fc.assert(
      fc.property(scenarios(anyFaults), async (scenario) => {
        const { world, violation } = await runScenario(scenario, currentProtocol)
        for (const { result } of world.history) results.add(result)
        if (violation !== null) throw new Error([violation, ...world.scheduler.trace].join('\n'))
      }),
      { numRuns: runCount(1000) },
    )
    t.same([...results].toSorted(), ['Error: EIO', 'ok', 'running', 'token_stale'], 'the search met every outcome')
  },
)

t.test('the same search finds each fault of the local protocol on NFS, and none without those faults', async (t) => {
  const violationWith = async (faults: Partial<ClientFaults>): Promise<string | null> => {
    for (const scenario of await fc.sample(scenarios(fc.constant({ ...noFaults, ...faults })), {
      numRuns: 150,
      seed: 1,
    })) {
      const { world } = await runScenario(scenario, localProtocol)
      const violation = findViolation(world.history, scenario.exists ? 'original' : null, { isLocal: () => true })
      if (violation !== null) return violation
    }
    return null
  }
  t.equal(await violationWith({}), null)
  t.not(await violationWith({ openRate: 1 }), null, 'a rename in two requests')
  t.not(await violationWith({ caches: true }), null, 'cached names')
  t.not(await violationWith({ repeatRate: 0.2 }), null, 'repeated requests')
})

t.test(
  'a former holder that moves the file aside destroys it with the local protocol, and restores it on NFS',
  async (t) => {
    for (const [protocol, expected] of [
      [localProtocol, null],
      [currentProtocol, 'p3'],
    ] as const) {
      const world = new World({ seed: 1, faults: { ...noFaults, openRate: 1 }, protocol })
      await world.runAlone({ kind: 'write', machine: 'a', token: 1 })
      const former = world.start({ kind: 'write', machine: 'a', token: 2 })
      t.ok(await world.scheduler.runUntil(former, publication))
      await world.runAlone({ kind: 'update', machine: 'b', token: 3 })
      await world.scheduler.runUntil(former)
      t.equal(world.published, expected)
    }
  },
)

t.test('a cached absence hides a write from the local protocol, but not on NFS', async (t) => {
  for (const [protocol, expected] of [
    [localProtocol, null],
    [currentProtocol, 'p2'],
  ] as const) {
    const world = new World({ seed: 1, faults: { ...noFaults, caches: true }, protocol })
    await world.runAlone({ kind: 'read', machine: 'a', token: 1 })
    await world.runAlone({ kind: 'write', machine: 'b', token: 2 })
    t.match(await world.runAlone({ kind: 'read', machine: 'a', token: 3 }), { result: 'ok', content: expected })
  }
})

t.test(
  'a first write keeps the permissions, wherever it stalls while an overlapping one has moved the file aside',
  async (t) => {
    const permissions = { uid: 7, gid: 7, mode: 0o600 }
    for (let steps = 0, isRunning = true; isRunning; steps++) {
      const world = new World({
        seed: 1,
        faults: { ...noFaults, caches: true, openRate: 1 },
        protocol: currentProtocol,
      })
      world.server.put(guardedPath, 'original', permissions)
      const stalled = world.start({ kind: 'update', machine: 'a', token: 1 })
      for (let n = 0; n < steps; n++) isRunning = await world.scheduler.runStep(stalled)
      await world.scheduler.runUntil(
        world.start({ kind: 'write', machine: 'b', token: 1 }),
        /^rename .* to \/etc\/file$/,
      )
      await world.scheduler.runUntil(stalled)
      const results = world.history.filter(({ machine }) => machine === 'a').map(({ result }) => result)
      t.same(results, ['ok', 'ok'], `after ${steps} steps`)
      t.equal(findViolation(world.history, 'original'), null)
      const kept = [...world.server.entries(fencePath)].filter(([name]) => name.includes('-version-'))
      t.ok(kept.every(([, version]) => version.permissions === permissions))
    }
  },
)

t.test('a write whose reply was lost learns its outcome from later versions, until their history ends', async (t) => {
  const cases = [
    { isStored: true, successors: 10, result: 'ok' },
    { isStored: false, successors: 10, result: 'token_stale' },
    { isStored: true, successors: 40, result: 'outcome_unknown' },
    { isStored: false, successors: 40, result: 'outcome_unknown' },
  ]
  for (const { isStored, successors, result } of cases) {
    const world = await writtenWorld()
    const writer = world.start({ kind: 'write', machine: 'c', token: 2 })
    await world.scheduler.runUntil(writer, /^look up .*-version-/)
    world.machines.c.faults = { ...noFaults, caches: true, repeatRate: 1 }
    await world.scheduler.runUntil(writer, commit)
    if (isStored) await world.scheduler.runStep(writer)
    world.machines.c.faults = { ...noFaults, caches: true }
    // A successor takes one place in the history, however often it writes.
    for (let n = 0; n < 2 * successors; n++) await world.runAlone({ kind: 'write', machine: 'b', token: 3 + (n >> 1) })
    await world.scheduler.runUntil(writer)
    t.match(world.history[1], { result }, `stored: ${isStored}, successors: ${successors}`)
  }
})

t.test('a file that was replaced by hand stops every call, until one of the two contents is deleted', async (t) => {
  for (const keepsFile of [true, false]) {
    const world = await writtenWorld()
    world.server.put(guardedPath, 'by hand')
    for (const kind of ['read', 'write'] as const) {
      t.match(await world.runAlone({ kind, machine: 'a', token: 2 }), { result: 'file_conflict' })
    }
    t.equal(world.published, 'by hand')
    if (keepsFile) world.removeEntries('write-')
    else world.server.remove(guardedPath)
    const expected = keepsFile ? 'by hand' : 'p1'
    t.match(await world.runAlone({ kind: 'read', machine: 'a', token: 2 }), { result: 'ok', content: expected })
    t.equal(world.published, expected)
  }
})

t.test('a file that is replaced by hand after a writer has died, at any step, is never discarded', async (t) => {
  for (let steps = 0, isRunning = true; isRunning; steps++) {
    const world = new World({ seed: 1, faults: { ...noFaults, caches: true, openRate: 1 }, protocol: currentProtocol })
    world.server.put(guardedPath, 'original')
    const writer = world.start({ kind: 'write', machine: 'a', token: 1 })
    for (let n = 0; n < steps; n++) isRunning = await world.scheduler.runStep(writer)
    world.scheduler.kill(writer)
    world.machines.b.lookUp(guardedPath)
    // The new file reuses the inode number of the original.
    world.server.remove(guardedPath)
    world.server.put(guardedPath, 'by hand')
    const read = await world.runAlone({ kind: 'read', machine: 'b', token: 2 })
    t.ok(read?.result === 'file_conflict' || read?.content === 'by hand', `after ${steps} steps`)
    t.equal(world.published, 'by hand')
  }
})

t.test('a read whose listings miss the marks and versions of its successors returns no wrong content', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const world = new World({ seed, faults: { ...noFaults, caches: true }, protocol: currentProtocol })
    await world.runAlone({ kind: 'write', machine: 'a', token: 1 })
    const reader = world.start({ kind: 'read', machine: 'c', token: 2 })
    await world.scheduler.runUntil(reader, /^remove .*token-/)
    // A whole write with a higher token falls into each listing.
    for (let token = 3; await world.scheduler.runUntil(reader, /^end listing/); token++) {
      await world.runAlone({ kind: 'write', machine: 'b', token })
      await world.scheduler.runStep(reader)
    }
    t.equal(findViolation(world.history, null), null, `seed ${seed}`)
  }
})

t.test('an outdated file that an overlapping read repairs is not mistaken for a conflict', async (t) => {
  const world = await writtenWorld()
  const writer = world.start({ kind: 'write', machine: 'a', token: 1 })
  await world.scheduler.runUntil(writer, /^link/)
  world.scheduler.kill(writer)
  // The guard removes the attempts of a process that has exited, which the model's processes never do.
  for (const name of world.server.entries(fencePath).keys()) {
    if (name.includes('-pins-')) world.server.remove(`${fencePath}/${name}`)
  }
  const reader = world.start({ kind: 'read', machine: 'b', token: 1 })
  await world.scheduler.runUntil(reader, /^stat .*-version-/)
  await world.runAlone({ kind: 'read', machine: 'c', token: 1 })
  await world.scheduler.runUntil(reader)
  t.match(world.history[2], { result: 'ok', content: writer })
})

t.test('versions do not pile up while calls with one token keep overlapping', async (t) => {
  const world = await writtenWorld()
  let paused = ''
  for (let n = 0; n < 10; n++) {
    const next = world.start({ kind: 'read', machine: 'b', token: 1 })
    await world.scheduler.runUntil(next, /^read$/)
    await world.scheduler.runUntil(paused)
    paused = next
    await world.runAlone({ kind: 'write', machine: 'a', token: 1 })
  }
  const versions = [...world.server.entries(fencePath).keys()].filter((name) => name.includes('-version-'))
  t.ok(versions.length <= 3, versions.join(' '))
  t.equal(findViolation(world.history, null), null)
})

t.test('a write whose rename fails beside another write with its token leaves a version', async (t) => {
  // Random names decide between two versions at one position, so each order occurs in about half of the rounds.
  for (let round = 0; round < 30; round++) {
    const world = await writtenWorld()
    const failing = world.start({ kind: 'write', machine: 'c', token: 2 })
    await world.scheduler.runUntil(failing, /^look up .*-version-/)
    await world.runAlone({ kind: 'write', machine: 'b', token: 2 })
    world.machines.c.faults = { ...noFaults, caches: true, timeoutRate: 1 }
    await world.scheduler.runUntil(failing)
    world.server.remove(guardedPath)
    t.match(await world.runAlone({ kind: 'read', machine: 'a', token: 3 }), { result: 'ok', content: 'p3' })
  }
})

t.test('a slow call ends although a faster one keeps writing with its token', async (t) => {
  for (const kind of ['read', 'write'] as const) {
    const world = await writtenWorld()
    const slow = world.start({ kind, machine: 'b', token: 1 })
    for (let writes = 0; writes < 40 && (await world.runSteps(slow, 5)); writes++)
      await world.runAlone({ kind: 'write', machine: 'a', token: 1 })
    t.match(world.history[1], { kind, machine: 'b', result: 'ok' })
  }
})

t.test('after the marks are deleted, a token below the latest version is still stale', async (t) => {
  for (const machine of ['b', 'server'] as const) {
    const world = await writtenWorld()
    await world.runAlone({ kind: 'write', machine: 'a', token: 9 })
    world.removeEntries('token-')
    t.match(await world.runAlone({ kind: 'write', machine, token: 5 }), { result: 'token_stale' })
    t.match(await world.runAlone({ kind: 'read', machine, token: 9 }), { result: 'ok', content: 'p2' })
    world.removeEntries('write-')
    const late = await world.runAlone({ kind: 'write', machine: 'c', token: 5 })
    t.match(late, { result: 'token_stale' }, 'the read has created its mark again')
  }
})

t.test('no write is acknowledged and ignored if the marks are deleted at any step of a higher write', async (t) => {
  for (let steps = 0, isRunning = true; isRunning; steps++) {
    const world = await writtenWorld()
    const higher = world.start({ kind: 'write', machine: 'b', token: 9 })
    isRunning = await world.runSteps(higher, steps)
    world.removeEntries('token-')
    const lower = world.start({ kind: 'write', machine: 'c', token: 5 })
    await world.scheduler.runUntil(lower, commit)
    await world.scheduler.runUntil(higher)
    await world.scheduler.runUntil(lower)
    t.equal(world.history.find(({ token }) => token === 5)?.result, 'token_stale', `after ${steps} steps`)
    t.equal(world.published, higher)
  }
})

t.test('an existing file that fails to open is not reported as missing', async (t) => {
  for (const [failures, expected] of [
    [1, { result: 'ok', content: 'original' }],
    [Infinity, { result: /cannot be opened/ }],
  ] as const) {
    let opens = 0
    const read: Protocol['read'] = ({ fileSystem, ...file }) => {
      const open = async (path: string) => (++opens <= failures ? null : await fileSystem.open(path))
      return currentProtocol.read({ ...file, fileSystem: { ...fileSystem, open } })
    }
    const world = new World({ seed: 1, faults: noFaults, protocol: { ...currentProtocol, read } })
    world.server.put(guardedPath, 'original')
    t.match(await world.runAlone({ kind: 'read', machine: 'a', token: 1 }), expected)
  }
})
