// Runs all commands and programs that the documentation tells its reader to type, in their order. The pages use the
// cluster of `./cluster.sh` on its default ports; here it has ports and data of its own.
import t from 'tap'
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { spawnForTest, whenTestIsGone } from '../support/processes/end-with-test.ts'
import { freePortRange } from '../support/processes/process-cluster.ts'
import { blocksOf, root } from './pages.ts'
import type { Block } from './pages.ts'

// There are many programs, and the machine may be busy.
t.setTimeout(600_000)

/** The first brings the cluster up and takes it down again. */
const pages = [
  'docs/choosing.md',
  'README.md',
  'docs/http.md',
  'docs/sharing.md',
  'docs/several.md',
  'docs/holding.md',
  'docs/once.md',
  'docs/events.md',
  'docs/getting-started.md',
]

const folder = mkdtempSync(join(tmpdir(), 'holdfast-docs-'))
const httpBase = await freePortRange(3)
const environment = {
  ...process.env,
  HOLDFAST_HTTP_BASE: String(httpBase),
  HOLDFAST_PEER_BASE: String(await freePortRange(3)),
  HOLDFAST_FOLDER: folder,
  HOLDFAST_ENDPOINTS: [1, 2, 3].map((number) => `http://127.0.0.1:${httpBase + number}`).join(','),
}
/** Programs are written inside the package, so that they can import it by its name. */
const programs = join(root, 'build', 'docs-programs')

/** The test needs curl to fail on an HTTP error; a reader just sees the answer. */
const strictCurl = 'curl() { command curl --fail-with-body "$@"; }'

interface Ended {
  readonly code: number | null
  readonly said: string
}

function run(program: string, args: readonly string[]): Promise<Ended> {
  return new Promise((resolve) => {
    const child = spawnForTest(program, args, { cwd: root, env: environment, stdio: ['ignore', 'pipe', 'pipe'] })
    let said = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text: Buffer) => (said += text.toString()))
    child.once('exit', (code) => resolve({ code, said }))
  })
}

function runBlock({ page, line, language, text }: Block): Promise<Ended> {
  const here = text.replace(/127\.0\.0\.1:710(\d)/g, (_, number: string) => `127.0.0.1:${httpBase + Number(number)}`)
  if (language === 'sh') return run('bash', ['-euo', 'pipefail', '-c', `${strictCurl}\n${here}`])
  const file = join(programs, `${page.replaceAll('/', '-')}-${line}.js`)
  writeFileSync(file, here)
  return run(process.execPath, [file])
}

t.before(async () => {
  mkdirSync(programs, { recursive: true })
  const { code, said } = await run('./cluster.sh', ['up'])
  if (code !== 0) throw new Error(`no cluster: ${said}`)
})

// The nodes are meant to outlive whoever starts them.
const wipe = whenTestIsGone(`./cluster.sh wipe; rm -rf '${folder}' '${programs}'`, { cwd: root, env: environment })
t.teardown(async () => {
  await run('./cluster.sh', ['wipe'])
  wipe.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
  rmSync(programs, { recursive: true, force: true })
})

t.test('npx holdfast in a clone that is built does not build it again', async (t) => {
  const builtAt = () => statSync(join(root, 'build/src/client/renewal/worker-text.js')).mtimeMs
  const before = builtAt()
  t.match(await run('npx', ['holdfast', '--version']), { code: 0 })
  t.equal(builtAt(), before)
})

for (const page of pages) {
  t.test(`the commands and programs in ${page} work`, async (t) => {
    for (const block of blocksOf(page)) {
      const { code, said } = await runBlock(block)
      t.equal(code, 0, `${page}:${block.line}\n${said}`)
    }
  })
}
