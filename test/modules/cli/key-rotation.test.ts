// Tests how long `schedule` and `work` wait for a valid key, on virtual time.
import t from 'tap'
import { KeyRotation } from '../../../src/cli/supervise/key-rotation.ts'
import { HoldfastError } from '../../../src/client/types/errors.ts'
import type { ErrorCode } from '../../../src/client/types/errors.ts'
import { VirtualEnvironment } from '../../support/client/virtual-environment.ts'

/** `errorAt` gives the result of a probe at each time. Two calls report the rejection one second after the start. */
async function awaitKey(errorAt: (nowMs: number) => ErrorCode | null, { commandEndsAtMs = 0 } = {}) {
  const time = new VirtualEnvironment(() => 'silence')
  const warnings: string[] = []
  const rotation = new KeyRotation({
    probe: async () => {
      const code = errorAt(time.nowMs)
      if (code !== null) throw new HoldfastError(code, code)
    },
    hasRunningCommands: () => time.nowMs < commandEndsAtMs,
    time,
    warn: (line) => warnings.push(line),
  })
  await time.run(new Promise<void>((resolve) => time.setTimer(1000, resolve)))
  const [isValid] = await time.run(Promise.all([rotation.awaitValidKey(), rotation.awaitValidKey()]))
  return { isValid, atMs: time.nowMs, warnings: warnings.length }
}

t.test('a key that was never valid is not awaited, even if the process started during an outage', async (t) => {
  t.same(await awaitKey(() => 'unauthenticated'), { isValid: false, atMs: 1000, warnings: 0 })
  t.has(await awaitKey((nowMs) => (nowMs === 0 ? 'unreachable' : 'unauthenticated')), { isValid: false, atMs: 1000 })
})

t.test('a late key is reported once when it is missed, and once when it arrives', async (t) => {
  for (const accepted of [null, 'forbidden'] as const) {
    const result = await awaitKey((nowMs) => (nowMs > 0 && nowMs < 90_000 ? 'unauthenticated' : accepted))
    t.same(result, { isValid: true, atMs: 90_000, warnings: 2 })
  }
})

t.test('a key is given up after five minutes, but not while a command is running', async (t) => {
  const revoked = (nowMs: number) => (nowMs === 0 ? null : 'unauthenticated')
  t.has(await awaitKey(revoked), { isValid: false, atMs: 301_000 })
  t.has(await awaitKey(revoked, { commandEndsAtMs: 900_000 }), { isValid: false, atMs: 900_000 })
})
