import t from 'tap'
import { CpuWait } from './cpu-wait.ts'

/** Returns a function that fakes a process's /proc state at a given time, and returns its measured CPU wait. */
function watch() {
  let now = 0
  let schedstat = ''
  let stat = ''
  const wait = new CpuWait(7, { now: () => now, read: (path) => (path === '/proc/7/schedstat' ? schedstat : stat) })
  return (at: number, state: 'R' | 'S', { ranMs, waitedMs }: { ranMs: number; waitedMs: number }): number => {
    now = at
    schedstat = `${ranMs * 1e6} ${waitedMs * 1e6} 12\n`
    stat = `7 (a name) S) ${state} 1 7 7`
    return wait.recentMs()
  }
}

t.test('a finished wait counts for ten seconds, and sleeping does not count', async (t) => {
  const waitedAt = watch()
  t.equal(waitedAt(1000, 'S', { ranMs: 20, waitedMs: 300 }), 300)
  t.equal(waitedAt(9000, 'S', { ranMs: 20, waitedMs: 300 }), 300)
  t.equal(waitedAt(10_500, 'S', { ranMs: 20, waitedMs: 300 }), 0)
})

t.test('an ongoing wait counts from the moment at which it was first seen', async (t) => {
  const waitedAt = watch()
  t.equal(waitedAt(100, 'R', { ranMs: 20, waitedMs: 0 }), 0)
  t.equal(waitedAt(300, 'R', { ranMs: 20, waitedMs: 0 }), 200)
  t.equal(waitedAt(500, 'R', { ranMs: 20, waitedMs: 0 }), 400)
  t.equal(
    waitedAt(600, 'R', { ranMs: 30, waitedMs: 450 }),
    450,
    'once the process has run, the kernel reports the wait',
  )
})

t.test('a process that has ended has no waiting time', (t) => {
  t.equal(new CpuWait(0).recentMs(), 0)
  t.end()
})
