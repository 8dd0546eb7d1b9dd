// Checks the Python package as its users get it: built into a wheel, and installed into a fresh environment.
import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { packageTools, read, sdist, wheel } from './package-tools.ts'

t.test('the wheel works in a fresh environment, and has types', async (t) => {
  const { directory, run, tool, build } = packageTools(t)
  const node = (await ProcessCluster.start(t, 1)).node('n1')
  t.match(await build('wheel'), `  ${wheel}\n`)
  writeFileSync(join(directory, 'requirements.txt'), `./vendor/${wheel}\n`)
  const python = join(directory, 'fresh/bin/python')
  t.equal(await tool(['venv', '--without-pip', 'fresh'], directory), '')
  const install = ['pip', '--python', python, 'install', '--no-index', '-r', 'requirements.txt']
  t.match(await tool(install, directory), 'Successfully installed')

  const [, program = ''] = /^```python\n(.*?)^```$/ms.exec(read('clients/python/README.md')) ?? []
  const guard = 'import holdfast.postgres\nprint(holdfast.postgres.guard_sql())'
  const output = await run(python, ['-c', `${program}${guard}`], { env: { HOLDFAST_ENDPOINTS: node.url } })
  t.match(output, /^holding the lock with fencing token \d+\n.*CREATE TABLE/s)

  writeFileSync(join(directory, 'typed.py'), program + read('clients/python/tests/programs/typed_usage.py'))
  const report = await tool(['mypy', '--strict', '--python-executable', python, 'typed.py'], directory)
  t.match(report, /Unexpected keyword argument "tll".*has no attribute "upper".*Argument "ttl".*Found 3 errors/s)
})

t.test('pip builds the same wheel from the source distribution', async (t) => {
  const { directory, tool, build } = packageTools(t)
  t.match(await build('wheel', 'sdist'), `  ${sdist}\n`)
  const flags = ['--no-index', '--no-build-isolation', '--no-cache-dir', '--wheel-dir', 'rebuilt']
  t.match(await tool(['pip', 'wheel', ...flags, `vendor/${sdist}`], directory), 'Successfully built')

  /** A wheel's RECORD has the name and the hash of each of its files. */
  async function recordIn(parent: string): Promise<string> {
    await tool(['zipfile', '--extract', join(parent, wheel), parent], directory)
    return readFileSync(join(directory, parent, sdist.replace('.tar.gz', '.dist-info'), 'RECORD'), 'utf8')
  }
  t.equal(await recordIn('rebuilt'), await recordIn('vendor'))
})
