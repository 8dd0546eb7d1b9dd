// Checks the Python package as its users get it: linted, built into a wheel, and installed into a fresh environment.
import t from 'tap'
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { root } from '../support/compiled.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { packageDirectory, pythons } from './python.ts'

t.setTimeout(300_000)

const directory = temporaryDirectory(t)
const read = (file: string) => readFileSync(join(root, file), 'utf8')

/** Returns the output of a program, also if it fails. */
async function run(program: string, args: readonly string[], { cwd = directory, env = {} } = {}): Promise<string> {
  const caches = { MYPY_CACHE_DIR: join(directory, 'mypy'), RUFF_NO_CACHE: 'true' }
  return promisify(execFile)(program, args, { cwd, env: { ...process.env, ...caches, ...env } }).then(
    ({ stdout }) => stdout,
    (error: Error & { stdout: string }) => `failed: ${error.message}${error.stdout}`,
  )
}

const tool = (args: readonly string[], cwd = packageDirectory) => run(pythons.oldest, ['-m', ...args], { cwd })

t.test('ruff and mypy accept the source', async (t) => {
  t.equal(await tool(['ruff', 'check', '--quiet']), '')
  t.equal(await tool(['ruff', 'format', '--diff', '--quiet']), '')
  t.match(await tool(['mypy']), /^Success/)
})

t.test('the wheel works in a fresh environment, has types, and has the version of the release', async (t) => {
  const node = (await ProcessCluster.start(t, 1)).node('n1')
  const release = [join(root, 'scripts/pack/release.mjs'), '--only', 'wheel', '--into', 'vendor']
  // pip reads this variable inverted: 0 makes it use the installed build backend instead of downloading one.
  const env = { PATH: dirname(pythons.oldest), PIP_NO_BUILD_ISOLATION: '0', PIP_NO_INDEX: '1' }
  const wheel = `holdfast_client-${JSON.parse(read('package.json')).version}-py3-none-any.whl`
  t.match(await run(process.execPath, release, { env }), `  ${wheel}\n`)
  t.same(readdirSync(join(directory, 'vendor')).toSorted(), ['SHA256SUMS', wheel])
  writeFileSync(join(directory, 'requirements.txt'), `./vendor/${wheel}\n`)
  const python = join(directory, 'fresh/bin/python')
  t.equal(await tool(['venv', '--without-pip', 'fresh'], directory), '')
  const install = ['pip', '--python', python, 'install', '--no-index', '-r', 'requirements.txt']
  t.match(await tool(install, directory), 'Successfully installed')

  const [, program = ''] = /^```python\n(.*?)^```$/ms.exec(read('clients/python/README.md')) ?? []
  const guard = 'import holdfast.postgres\nprint(holdfast.postgres.guard_sql())'
  const output = await run(python, ['-c', `${program}${guard}`], { env: { HOLDFAST_ENDPOINTS: node.url } })
  t.match(output, /^holding the lock with fencing token \d+\n.*CREATE TABLE/s)

  const mistakes = 'client.acquire("a", tll=3)\nwith client.try_lock("a") as maybe: print(maybe.token)\n'
  const correct = `
@client.lock("a", **holdfast.LockOptions(ttl=3))
def double(number: int) -> int: return 2 * number
async def work(lock: holdfast.AsyncLock) -> int: return double(1)
async def run(client: holdfast.AsyncClient) -> int | None:
    outcome = await client.once("a", "b", work)
    return outcome.result
`
  writeFileSync(join(directory, 'typed.py'), `${program}${correct}${mistakes}`)
  const report = await tool(['mypy', '--strict', '--python-executable', python, 'typed.py'], directory)
  t.match(report, /Unexpected keyword argument "tll".*has no attribute "token".*Found 2 errors/s)
})

t.test('the reference names every export, method and option', async (t) => {
  const program = `
import holdfast, holdfast.postgres, holdfast.testing, inspect
from holdfast._options import LockOptions, RunOptions
print(*holdfast.__all__, *holdfast.postgres.__all__, *LockOptions.__annotations__, *RunOptions.__annotations__)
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
