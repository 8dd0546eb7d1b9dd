// Runs `cluster.sh` as a user does: from another directory, with its own ports and data.
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../checkout.ts'
import { spawnForTest, whenTestIsGone } from './end-with-test.ts'
import { freePortRange } from './process-cluster.ts'

export const script = join(root, 'cluster.sh')

interface Run {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

interface RunOptions {
  readonly variables?: Readonly<Record<string, string>>
  readonly program?: string
}

/** Takes a port, as another program would, until the test ends. Responds to every request with 200, and records its path. */
export async function occupy(t: Test, port: number): Promise<readonly string[]> {
  const paths: string[] = []
  const server = createServer(({ url = '' }, response) => {
    paths.push(url)
    response.setHeader('connection', 'close').end()
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  t.teardown(() => once(server.close(), 'close'))
  return paths
}

/** Reserves ports and a directory for up to three nodes. The cluster is wiped when the test ends. */
export async function prepareScript(t: Test) {
  const elsewhere = mkdtempSync(join(tmpdir(), 'holdfast-test-'))
  const httpBase = await freePortRange(3)
  const peerBase = await freePortRange(3)
  const redisBase = await freePortRange(3)
  const sentinelBase = await freePortRange(3)
  const folder = join(elsewhere, 'data')
  const environment = {
    ...process.env,
    HOLDFAST_HTTP_BASE: String(httpBase),
    HOLDFAST_PEER_BASE: String(peerBase),
    HOLDFAST_REDIS_BASE: String(redisBase),
    HOLDFAST_SENTINEL_BASE: String(sentinelBase),
    HOLDFAST_FOLDER: 'data',
  }
  const url = (n: number): string => `http://127.0.0.1:${httpBase + n}`

  /** Runs the script with other variables, or the script of another checkout. */
  function runWith({ variables = {}, program = script }: RunOptions, ...verb: string[]): Promise<Run> {
    return new Promise((resolve) => {
      const child = spawnForTest('bash', [program, ...verb], { cwd: elsewhere, env: { ...environment, ...variables } })
      let out = ''
      let err = ''
      child.stdout.on('data', (text: Buffer) => (out += text.toString()))
      child.stderr.on('data', (text: Buffer) => (err += text.toString()))
      child.on('close', (code) => resolve({ code, out, err }))
    })
  }

  const run = (...verb: string[]): Promise<Run> => runWith({}, ...verb)

  /** The process ids of the nodes; null for one that is down. */
  function pids(): readonly (string | null)[] {
    const files = [1, 2, 3].map((n) => join(folder, `n${n}.pid`))
    return files.map((file) => (existsSync(file) ? readFileSync(file, 'utf8') : null))
  }

  /** Parses the `status` table by node. Rows are identified by port, because a node that is down may have no ID. */
  async function status(): Promise<ReadonlyMap<string, Readonly<Record<string, string>>>> {
    const { code, out } = await run('status')
    if (code !== 0) throw new Error(`status ended with ${code}`)
    const [header = [], ...rows] = out
      .trim()
      .split('\n')
      .map((line) => line.split(/ {2,}/))
    const records = rows.map((row) =>
      Object.fromEntries(header.map((name, column) => [name.toLowerCase(), row[column] ?? ''])),
    )
    return new Map(records.map((record) => [`n${Number(new URL(record['address'] ?? '').port) - httpBase}`, record]))
  }

  // The script's nodes outlive the process that starts them, so they need explicit cleanup.
  const wipe = whenTestIsGone(`bash '${script}' wipe; rm -rf '${elsewhere}'`, { cwd: elsewhere, env: environment })
  t.teardown(async () => {
    await run('wipe')
    wipe.kill('SIGKILL')
    rmSync(elsewhere, { recursive: true, force: true })
  })

  return {
    elsewhere,
    folder,
    environment,
    httpBase,
    peerBase,
    redisBase,
    sentinelBase,
    url,
    run,
    runWith,
    pids,
    status,
  }
}
