// Lints the Python package, and builds its wheel. package.release.test.ts installs the wheel.
import t from 'tap'
import { readdirSync } from 'node:fs'
import { extname, join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { packageTools, wheel } from './package-tools.ts'
import { packageDirectory } from '../../support/toolchains/python.ts'

t.setTimeout(300_000)

const { directory, tool, build } = packageTools(t)

t.test('ruff accepts the source and its tests, and mypy the source', async (t) => {
  const programs = ['bench/peers/python', 'test/search/drill/work', 'test/clients/endings/programs'].map((path) =>
    join(root, path),
  )
  const sources = ['--config', 'pyproject.toml', '.', ...programs]
  t.equal(await tool(['ruff', 'check', '--quiet', ...sources]), '')
  t.equal(await tool(['ruff', 'format', '--diff', '--quiet', ...sources]), '')
  t.match(await tool(['mypy']), /^Success/)
})

t.test('the wheel has the version of the release, and every file of the package', async (t) => {
  t.match(await build('wheel'), `  ${wheel}\n`)
  t.same(readdirSync(join(directory, 'vendor')).toSorted(), ['SHA256SUMS', wheel])
  const listing = await tool(['zipfile', '--list', join('vendor', wheel)], directory)
  const paths = readdirSync(join(packageDirectory, 'src/holdfast'), { recursive: true, encoding: 'utf8' })
  const files = paths.filter((path) => extname(path) !== '' && !path.includes('__pycache__'))
  t.same(listing.match(/(?<=^holdfast\/)\S+/gm)?.toSorted(), files.toSorted())
})
