// Checks the Python package as its users get it: built into a wheel, and installed into a fresh environment.
import t from 'tap'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { packageTools, read, wheel } from './package-tools.ts'

t.test('the wheel works in a fresh environment, and has types', async (t) => {
  const { directory, run, tool, buildWheel } = packageTools(t)
  const node = (await ProcessCluster.start(t, 1)).node('n1')
  t.match(await buildWheel(), `  ${wheel}\n`)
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
  t.match(report, /Unexpected keyword argument "tll".*has no attribute "token".*Found 2 errors/s)
})
