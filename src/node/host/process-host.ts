// The production implementation of Host and Volume, using the monotonic clock, timers, random numbers and file system
// of Node.js.
import { randomBytes, randomInt } from 'node:crypto'
import { statfs } from 'node:fs'
import type { Volume } from './free-space.ts'
import type { Host, Timer } from './host.ts'

export function createProcessHost(hooks: Pick<Host, 'report' | 'fatal' | 'expectRecords'>): Host {
  return {
    // CLOCK_MONOTONIC stands still while the machine is suspended, which only slows cluster time down.
    now: () => performance.now(),
    cpuMs: () => {
      const { user, system } = process.cpuUsage()
      return (user + system) / 1000
    },
    activeMs: () => performance.eventLoopUtilization().active,
    setTimer: (delayMs, fire): Timer => {
      const timer = setTimeout(fire, delayMs)
      return { cancel: () => clearTimeout(timer) }
    },
    // setImmediate runs in libuv's check phase, after the poll phase has read the sockets.
    defer: (run) => {
      setImmediate(run)
    },
    // A follower draws a timeout for every append. Unlike `randomBytes`, `randomInt` draws from a cache.
    random: () => randomInt(2 ** 48 - 1) / 2 ** 48,
    newDiskId,
    ...hooks,
  }
}

export function newDiskId(unixMs = Date.now()): string {
  return unixMs.toString(16).padStart(12, '0') + randomBytes(10).toString('hex')
}

/** Reports the free space on the file system of `directory`, which must exist before the first poll. */
export function createVolume(directory: string): Volume {
  return {
    freeBytes: (done) =>
      statfs(directory, (error, stats) => {
        if (error === null) done(null, stats.bavail * stats.bsize, stats.blocks * stats.bsize)
        else done(error, 0)
      }),
  }
}
