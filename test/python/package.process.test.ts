// Lints the Python package, and builds its wheel. package.release.test.ts installs the wheel.
import t from 'tap'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { packageTools, read, wheel } from './package-tools.ts'
import { packageDirectory, pythons } from './python.ts'

t.setTimeout(300_000)

const { directory, run, tool, buildWheel } = packageTools(t)

t.test('ruff and mypy accept the source', async (t) => {
  t.equal(await tool(['ruff', 'check', '--quiet']), '')
  t.equal(await tool(['ruff', 'format', '--diff', '--quiet']), '')
  t.match(await tool(['mypy']), /^Success/)
})

t.test('the wheel has the version of the release, and every file of the package', async (t) => {
  t.match(await buildWheel(), `  ${wheel}\n`)
  t.same(readdirSync(join(directory, 'vendor')).toSorted(), ['SHA256SUMS', wheel])
  const listing = await tool(['zipfile', '--list', join('vendor', wheel)], directory)
  const files = readdirSync(join(packageDirectory, 'src/holdfast')).filter((name) => name !== '__pycache__')
  t.same(listing.match(/(?<=^holdfast\/)\S+/gm)?.toSorted(), files.toSorted())
})

t.test('the reference names every export, method and option', async (t) => {
  const program = `
import holdfast, holdfast.postgres, holdfast.testing, inspect
from holdfast._options import LockOptions, PartitionOptions, ScheduleOptions
print(*holdfast.__all__, *holdfast.postgres.__all__, *LockOptions.__annotations__, *ScheduleOptions.__annotations__)
print(*PartitionOptions.__annotations__)
print(*holdfast.testing.__all__, *inspect.signature(holdfast.Client).parameters)
for blocking, asynchronous in (holdfast.Client, holdfast.AsyncClient), (holdfast.Lock, holdfast.AsyncLock):
    names, others = ([name for name in dir(kind) if name[0] != "_"] for kind in (blocking, asynchronous))
    assert names == others
    print(*names)`
  const names = await run(pythons.oldest, ['-B', '-c', program], { cwd: join(packageDirectory, 'src') })
  const reference = read('docs/reference/python-api.md')
  t.match(names, /^AccessDenied /)
  t.same(
    names.split(/\s+/).filter((name) => name !== '' && !new RegExp(`[\`.]${name}[\`(.]`).test(reference)),
    [],
  )
})
