// Checks that the comparisons find deliberate breaks, and accept additions. The edits apply to release 1.0.0, so they never
// become outdated.
import t from 'tap'
import type { Test } from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { releaseOf, sourcesOf } from '../../../support/releases/builds.ts'
import { buildJar, goBreaks, javaBreaks, pythonBreaks } from './compare.ts'

t.setTimeout(900_000)
const timeout = 900_000

/** Replaces every occurrence of a text. */
type Edit = readonly [file: string, find: string, put: string]

function copyOf(t: Test, path: string, edits: readonly Edit[] = []): string {
  const directory = sourcesOf(releaseOf('1.0.0'), { path, scratch: temporaryDirectory(t) })
  for (const [file, find, put] of edits) {
    const text = readFileSync(join(directory, file), 'utf8')
    if (!text.includes(find)) throw new Error(`${file} does not contain ${find}`)
    writeFileSync(join(directory, file), text.replaceAll(find, put))
  }
  return directory
}

t.test('the comparison of Python clients reports breaks, and only those', { timeout }, async (t) => {
  const path = 'clients/python/src'
  const older = copyOf(t, path)
  const breaksOf = (edits: readonly Edit[]) => pythonBreaks({ older, newer: copyOf(t, path, edits) })

  const additions: readonly Edit[] = [
    ['holdfast/__init__.py', '"1.0.0"', '"1.1.0"'],
    ['holdfast/__init__.py', '__all__ = [', 'def added() -> None: ...\n__all__ = ["added",'],
    ['holdfast/_blocking.py', 'def leader(self, name: str)', 'def leader(self, name: str, *, added: bool = False)'],
    ['holdfast/_options.py', '    keep: bool', '    added: bool\n    keep: bool'],
    ['holdfast/_blocking.py', '_run_worker', '_renamed'],
  ]
  t.strictSame(await breaksOf(additions), [], 'additions and private changes pass')

  const breaks: readonly Edit[] = [
    ['holdfast/__init__.py', 'from ._election import Leader\n', ''],
    ['holdfast/__init__.py', '    "Leader",\n', ''],
    ['holdfast/testing.py', ', "lose_lock"]', ']'],
    ['holdfast/_blocking.py', 'def proclaim(', 'def announce('],
    ['holdfast/_core.py', 'follow_leader', 'prefer_leader'],
    ['holdfast/_options.py', '    catch_up: Duration', '    catchup: Duration'],
    ['holdfast/postgres.py', 'def guard_sql()', 'def guard_sql(schema: str)'],
  ]
  t.strictSame((await breaksOf(breaks)).toSorted(), [
    'holdfast.Leader: Public object was removed',
    'holdfast._asyncio.AsyncClient.schedule(catch_up): Parameter was removed',
    'holdfast._blocking.Client.schedule(catch_up): Parameter was removed',
    'holdfast._blocking.Lock.proclaim: Public object was removed',
    'holdfast._core.BaseClient.__init__(follow_leader): Parameter was removed',
    'holdfast._options.ScheduleOptions.catch_up: Public object was removed',
    'holdfast.postgres.guard_sql(schema): Parameter was added as required',
    'holdfast.testing.lose_lock: Public object was removed from __all__',
  ])
})

t.test('the comparison of Go clients reports breaks, and only those', { timeout }, async (t) => {
  const path = 'clients/go'
  const older = copyOf(t, path)
  const breaksOf = (edits: readonly Edit[]) => goBreaks(t, { older, newer: copyOf(t, path, edits) })

  const additions: readonly Edit[] = [
    ['config.go', 'type Config struct {', 'func (*Client) Added() {}\ntype Config struct {\nAdded bool'],
  ]
  t.strictSame(await breaksOf(additions), [], 'additions pass')

  const breaks: readonly Edit[] = [
    ['partitions.go', 'PartitionList', 'PartitionSet'],
    ['options.go', 'func KeepRun()', 'func KeepRun(bool)'],
  ]
  t.strictSame(
    (await breaksOf(breaks)).map((line) => /^- (\S+ \w+)/.exec(line)?.[1]),
    ['(*Client).Partitions: changed', 'Count: changed', 'KeepRun: changed', 'Names: changed', 'PartitionList: removed'],
  )
})

t.test('the comparison of Java clients reports breaks, and only those', { timeout }, async (t) => {
  const jarOf = (edits: readonly Edit[]) => buildJar(copyOf(t, 'clients/java', edits))
  const older = await jarOf([])
  const sources = 'src/main/java/holdfast'

  const additions: readonly Edit[] = [
    [`${sources}/Worker.java`, 'void stop();', 'void stop(); default void added() {} interface Added {}'],
  ]
  t.strictSame(await javaBreaks({ older, newer: await jarOf(additions) }), [], 'additions pass')

  const breaks: readonly Edit[] = [
    [`${sources}/HoldfastClient.java`, 'Builder sslContext(', 'Builder tlsContext('],
    [`${sources}/internal/Settings.java`, 'Settings sslContext(', 'Settings tlsContext('],
    [`${sources}/testing/StubLock.java`, 'public boolean isClosed()', 'boolean isClosed()'],
  ]
  t.strictSame(await javaBreaks({ older, newer: await jarOf(breaks) }), [
    'holdfast.HoldfastClient$Builder.sslContext(javax.net.ssl.SSLContext):METHOD_REMOVED',
    'holdfast.HoldfastClient$Builder.tlsContext(javax.net.ssl.SSLContext):METHOD_ADDED_TO_INTERFACE',
    'holdfast.testing.StubLock.isClosed():METHOD_LESS_ACCESSIBLE',
  ])
})
