import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { SpaceMonitor } from '../../../../src/node/host/free-space.ts'
import { createVolume } from '../../../../src/node/host/process-host.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'

const lowBytes = 1000

/** A disk whose free space the test sets. An error means that the free space cannot be read. */
function harness(low = lowBytes) {
  const host = new ManualHost()
  const disk: { free: number | Error; asked: number } = { free: 5000, asked: 0 }
  const space = new SpaceMonitor({
    name: 'disk space',
    host,
    lowBytes: low,
    volume: {
      freeBytes: (done) => {
        disk.asked++
        const { free } = disk
        host.defer(() => (typeof free === 'number' ? done(null, free) : done(free, 0)))
      },
    },
  })
  space.start()
  host.settle()
  const becomes = (free: number | Error): boolean => {
    disk.free = free
    host.pass(1001)
    return space.isLow
  }
  return { host, disk, space, becomes }
}

t.test('disk space is low when less than the watermark is free, and no sooner', async (t) => {
  const { space, becomes } = harness()
  t.equal(space.isLow, false)
  t.equal(space.freeBytes, 5000)
  t.equal(becomes(1000), false)
  t.equal(becomes(999), true)
  t.equal(space.freeBytes, 999)
})

t.test('disk space stays low until a quarter more is free, and each change is reported once', async (t) => {
  const { host, becomes } = harness()
  t.equal(becomes(900), true)
  t.equal(becomes(1000), true)
  t.equal(becomes(1249), true)
  t.equal(becomes(1250), false)
  t.equal(becomes(1001), false)
  t.same(
    host.reports.map(({ level, message }) => `${level}: ${message}`),
    [
      'warn: disk space is low: acquires and new sessions are rejected',
      'info: there is enough disk space again: acquires and new sessions are accepted',
    ],
  )
})

t.test('the free space is read once a second, until the node stops', async (t) => {
  const { host, disk, space } = harness()
  t.equal(disk.asked, 1)
  host.pass(10_000)
  t.equal(disk.asked, 11)
  space.stop()
  host.pass(10_000)
  t.equal(disk.asked, 11)
  t.equal(host.timers, 0)
})

t.test('a poll result that arrives after the stop is ignored', async (t) => {
  const host = new ManualHost()
  const answers: (() => void)[] = []
  const space = new SpaceMonitor({
    name: 'disk space',
    host,
    lowBytes,
    volume: { freeBytes: (done) => answers.push(() => done(null, 1)) },
  })
  space.start()
  space.stop()
  for (const answer of answers) answer()
  t.equal(host.timers, 0)
  t.equal(space.isLow, false)
})

t.test(
  'if the free space cannot be read, the last known value stays valid, and the error is reported once',
  async (t) => {
    const { host, becomes, space } = harness()
    t.equal(becomes(500), true)
    t.equal(becomes(new Error('not here')), true)
    t.equal(becomes(new Error('not here')), true)
    t.equal(space.freeBytes, 500)
    t.equal(host.reports.filter(({ message }) => message.includes('not here')).length, 1)
    t.equal(becomes(5000), false)
  },
)

t.test('with a watermark of 0, disk space is never low', async (t) => {
  const { becomes } = harness(0)
  t.equal(becomes(0), false)
})

t.test('createVolume reads the free space of a real directory, and fails for a missing one', async (t) => {
  const ask = (folder: string) =>
    new Promise<number | Error>((resolve) => createVolume(folder).freeBytes((error, bytes) => resolve(error ?? bytes)))
  const free = await ask(tmpdir())
  t.ok(typeof free === 'number' && free > 0 && Number.isSafeInteger(free))
  t.match(await ask(join(tmpdir(), 'there-is-no-such-folder')), { code: 'ENOENT' })
})
