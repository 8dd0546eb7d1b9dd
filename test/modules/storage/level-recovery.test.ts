// Tests the parsing of LevelDB's text file LOG: which lines report damage, and which open of the database wrote them.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { checkAfterOpening, checkBeforeOpening } from '../../../src/storage/level-recovery.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const recovered = '2026/11/23-17:00:00.000000 7f3711 Recovering log #3\n'
const earlier = '2026/11/22-09:00:00.000000 7f3711 Recovering log #1\n'
const dropped =
  '2026/11/23-17:00:00.000001 7f3711 (ignoring error) /log/000003.log: dropping 1287 bytes; Corruption: checksum mismatch\n'
/** LevelDB skips a log file that it cannot open. */
const skipped = '2026/11/23-17:00:00.000001 7f3711 Ignoring error IO error: /log/000003.log: Permission denied\n'

const before = (report: string) => ({ report, unfinished: [] })

function folderWith(t: Test, files: Record<string, string>): string {
  const directory = join(temporaryDirectory(t), 'log')
  mkdirSync(directory)
  const database = { CURRENT: '', 'MANIFEST-000002': '', '000003.log': '' }
  for (const [name, text] of Object.entries({ ...database, ...files })) writeFileSync(join(directory, name), text)
  return directory
}

t.test('the report of a recovery that dropped nothing is not damage', async (t) => {
  const directory = folderWith(t, { LOG: recovered, 'LOG.old': earlier })
  t.same(await checkBeforeOpening(directory), { report: recovered, unfinished: [] })
  await checkAfterOpening(directory, before(earlier))
})

t.test('a line about dropped data is damage, in LOG and in LOG.old, before and after opening', async (t) => {
  for (const line of [dropped, skipped]) {
    for (const files of [
      { LOG: recovered + line, 'LOG.old': earlier },
      { LOG: recovered, 'LOG.old': earlier + line },
    ]) {
      const directory = folderWith(t, files)
      const expected = {
        name: 'DamagedError',
        message: /recovery reported: 2026.*(dropping 1287 bytes|Permission denied)/,
      }
      await t.rejects(checkBeforeOpening(directory), expected)
      await t.rejects(checkAfterOpening(directory, before('')), expected)
    }
  }
})

t.test('a line about a compaction is not damage, whatever request ids it quotes', async (t) => {
  const compacted =
    "2026/11/23-17:00:00.000002 7f3711 Manual compaction at level-1 from 'g\\x00\\x06' @ 72057594037927935 : 1 .. " +
    "'g\\x00\\x07' @ 0 : 0; will stop at 'g\\x00\\x06\\x01\\x00eavesdropping:Corruption-17' @ 938477 : 0\n"
  const directory = folderWith(t, { LOG: recovered + compacted, 'LOG.old': earlier + compacted })
  t.same(await checkBeforeOpening(directory), { report: recovered + compacted, unfinished: [] })
  await checkAfterOpening(directory, before(earlier))
})

t.test('the report of this opening may be in LOG.old, moved by a process that was locked out', async (t) => {
  await checkAfterOpening(folderWith(t, { LOG: '', 'LOG.old': recovered }), before(earlier))
  t.pass('its lines are in LOG.old')
})

t.test('without the report of this opening the start is refused, because data may have been dropped', async (t) => {
  for (const files of [{ LOG: '', 'LOG.old': '' }, {}, { LOG: '', 'LOG.old': earlier }, { 'LOG.old': earlier }]) {
    await t.rejects(checkAfterOpening(folderWith(t, files), before(earlier)), {
      name: 'LockedError',
      message: /recovery is missing/,
    })
  }
})
