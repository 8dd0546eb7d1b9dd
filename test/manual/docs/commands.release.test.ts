// Runs the commands and programs in the pages for developers, and then again while another client holds their locks.
// The pages assume `./cluster.sh` on its default ports; the test substitutes its own port and data directory, and a
// single node, because most commands are not retried and would fail during an election.
import t from 'tap'
import type { Test } from 'tap'
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LockClient } from '../../../src/client/index.ts'
import { exitOf } from '../../support/processes/command-line.ts'
import { spawnForTest, whenTestIsGone } from '../../support/processes/end-with-test.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { freePortRange, until } from '../../support/processes/process-cluster.ts'
import { developerBlocks, needsDatabase, pathWithCli, writeProgram } from '../../support/docs/pages.ts'
import { root } from '../../support/checkout.ts'
import type { Block } from '../../support/docs/pages.ts'

// There are many programs, and the machine may be busy.
t.setTimeout(600_000)

const directory = mkdtempSync(join(tmpdir(), 'holdfast-docs-'))
/** Programs are written inside the package, so that they can import it by its name. */
const programs = join(root, 'build', 'docs-programs')
const httpBase = await freePortRange(1)
const url = `http://127.0.0.1:${httpBase + 1}`
const environment = {
  ...process.env,
  PATH: pathWithCli(programs),
  HOLDFAST_HTTP_BASE: String(httpBase),
  HOLDFAST_PEER_BASE: String(await freePortRange(1)),
  HOLDFAST_FOLDER: directory,
  HOLDFAST_ENDPOINTS: url,
}

/** Reports failed commands without stopping, because a reader's shell would also continue. */
const reportFailures = `trap 'echo "command failed: $BASH_COMMAND" >&2' ERR`
const failure = /command failed:|curl: \(|urn:holdfast:error:/

interface CommandResult {
  readonly code: number | null
  readonly output: string
}

type Running = Promise<CommandResult> & { readonly child: ChildProcess }

function run(program: string, args: readonly string[]): Running {
  const child = spawnForTest(program, args, { cwd: root, env: environment, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text: Buffer) => (output += text.toString()))
  const ended = exitOf(child).then(({ code }) => ({ code, output }))
  return Object.assign(ended, { child })
}

function runBlock(block: Block): Running {
  const text = block.text
    .replace(/127\.0\.0\.1:710\d/g, new URL(url).host)
    // .ci/run runs this command of the README itself.
    .replace(/^npm test\b.*$/m, '')
  if (block.language === 'sh') return run('bash', ['-c', `${reportFailures}\n${text}`])
  return run(process.execPath, [writeProgram({ ...block, text }, programs)])
}

t.before(async () => {
  const { code, output } = await run('./cluster.sh', ['up', '1'])
  if (code !== 0) throw new Error(`no cluster: ${output}`)
})

// The nodes are detached, so wipe the cluster even if the test is killed.
const wipe = whenTestIsGone(`./cluster.sh wipe; rm -rf '${directory}' '${programs}'`, { cwd: root, env: environment })
t.teardown(async () => {
  await run('./cluster.sh', ['wipe'])
  wipe.kill('SIGKILL')
  rmSync(directory, { recursive: true, force: true })
  rmSync(programs, { recursive: true, force: true })
})

t.test('npx holdfast in a clone that is built does not build it again', async (t) => {
  // npm's build always writes the CommonJS copy again.
  const builtAt = () => statSync(join(root, 'build/cjs/package.json'), { throwIfNoEntry: false })?.mtimeMs
  const before = builtAt()
  t.match(await run('npx', ['holdfast', '--version']), { code: 0 })
  t.equal(builtAt(), before)
})

const blocks = developerBlocks().filter((block) => !needsDatabase(block))
const isLast = ({ text }: Block): boolean => text.includes('./cluster.sh down')
/** Every lock that an example has taken. */
const locks = new Set<string>()

async function runAsWritten(t: Test, block: Block): Promise<void> {
  const { code, output } = await runBlock(block)
  t.ok(code === 0 && !failure.test(output), `${block.page}:${block.line} ended with ${code}\n${output}`)
}

t.test('the commands and programs work', async (t) => {
  await using client = new LockClient({ endpoints: [url] })
  const events = client.watch({ prefix: '' })
  await events.next()
  const collected = (async () => {
    for await (const event of events) {
      if (event.type !== 'granted') continue
      if (event.lock === 'the end') return
      locks.add(event.lock)
    }
  })()
  for (const block of blocks) if (!isLast(block)) await runAsWritten(t, block)
  await client.withLock('the end', () => collected)
})

for (const signal of ['SIGTERM', 'SIGINT'] as const)
  t.test(`the shutdown recipe exits with 0 after ${signal}, and releases its lock`, async (t) => {
    const recipe = blocks.find(({ page, text }) => page.endsWith('/error-handling.md') && text.includes('SIGTERM'))
    if (recipe === undefined) throw new Error('no page has the recipe')
    const endless = { ...recipe, text: recipe.text.replace(/setTimeout\(\d+/, 'setTimeout(600_000') }
    await using client = new LockClient({ endpoints: [url] })
    const working = runBlock(endless)
    await until('the first works', () => client.leader('import'))
    const waiting = runBlock(endless)
    await until('the second waits', async () => (await client.inspect('import')).queueLength === 1)
    for (const running of [waiting, working]) {
      running.child.kill(signal)
      t.same(await running, { code: 0, output: '' })
    }
    t.equal(await client.leader('import'), null)
  })

t.test('no example renews, changes or releases a lock that another client holds', async (t) => {
  await using client = new LockClient({ endpoints: [url] })
  const tokens = new Map<string, number>()
  for (const lock of locks) {
    await callCluster(`${url}/v1/jobs/${encodeURIComponent(lock)}`, { method: 'DELETE' })
    // The second break ends a lock delay.
    while ((await client.inspect(lock)).holders.length > 0) await client.break(lock)
    tokens.set(lock, tokenIn(await callCluster(lockUrl(url, lock, 'acquire'), { body: { ttlMs: 600_000 } })))
  }
  // The client and `holdfast run` never let a program handle a token. The other blocks run concurrently, because some
  // wait for seconds.
  const byHand = blocks.filter(({ text }) => /\bcurl |holdfast acquire |'node:http'/.test(text))
  await Promise.all(
    byHand.map((block) => runBlock({ ...block, text: block.text.replaceAll('holdfast acquire ', '$&--wait 0 ') })),
  )
  t.ok(tokens.has('report'))
  for (const [lock, token] of tokens) {
    const [holder] = (await client.inspect(lock)).holders
    t.match(holder, { token, metadata: null, silentMs: holder?.heldMs }, lock)
  }
})

t.test('the last command takes the cluster down', async (t) => {
  for (const block of blocks.filter(isLast)) await runAsWritten(t, block)
})
