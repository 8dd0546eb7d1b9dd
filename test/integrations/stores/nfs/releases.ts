// Runs in the guest: the file guard of an earlier release, whose module is the first argument, beside the current one.
import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import * as current from '../../../../src/guard/index.ts'
import { withPauses } from '../stalled-holders/files.ts'
import { sharedFile, version3, version41 } from './mounts.ts'

type Guard = Pick<typeof current, 'guardedRead' | 'guardedReplace'>

const released: Guard = await import(process.argv[2] ?? '')

const warnings: string[] = []
process.on('warning', ({ message }) => warnings.push(message))

async function increment(guard: Guard, file: current.GuardedFile): Promise<void> {
  const before = await guard.guardedRead(file)
  await guard.guardedReplace(file, String(Number(before ?? 0) + 1))
}

for (const mount of [version3, version41]) {
  t.test(`${mount.name}: the releases take turns in a directory that the earlier one began`, async (t) => {
    const file = sharedFile(mount)
    const turns = [released, released, current, released, current, current, released, current]
    for (const [turn, guard] of turns.entries()) {
      await increment(guard, { path: [file.a, file.b, file.server][turn % 3] ?? '', token: turn + 1 })
    }
    t.equal(readFileSync(file.server, 'utf8'), `${turns.length}`)
    t.match(readdirSync(`${file.server}.fence`).toSorted(), ['nfs', /^token-/, /-version-/, /^write-receipt-/])
  })

  t.test(`${mount.name}: each release takes over from the other, which has stalled at a rename`, async (t) => {
    for (const [former, successor] of [
      [released, current],
      [current, released],
    ] as const) {
      for (const rename of ['commit', 'publication']) {
        const file = sharedFile(mount)
        await increment(successor, { path: file.b, token: 1 })
        let renamesLeft = rename === 'commit' ? 1 : 2
        const takeOver = async (operation: string): Promise<void> => {
          if (operation === 'rename' && --renamesLeft === 0) await increment(successor, { path: file.b, token: 3 })
        }
        const stalled = withPauses(takeOver, () => increment(former, { path: file.a, token: 2 }))
        await (rename === 'commit' ? t.rejects(stalled, { code: 'token_stale' }) : stalled)
        t.equal(readFileSync(file.server, 'utf8'), rename === 'commit' ? '2' : '3')
      }
    }
  })

  t.test(`${mount.name}: overlapping calls of both releases with one token all succeed`, async (t) => {
    const file = sharedFile(mount)
    const work = async (guard: Guard, path: string): Promise<void> => {
      for (let round = 0; round < 5; round++) {
        await guard.guardedReplace({ path, token: 5 }, `written by ${path} in round ${round}`)
        t.match(String(await guard.guardedRead({ path, token: 5 })), /^written by .* in round \d$/)
      }
    }
    await Promise.all([work(released, file.a), work(current, file.a), work(current, file.b), work(released, file.c)])
    for (const guard of [released, current]) {
      t.equal(String(await guard.guardedRead({ path: file.c, token: 6 })), readFileSync(file.server, 'utf8'))
    }
  })
}

t.test('no call failed to publish the file', async (t) => {
  t.same(warnings, [])
})
