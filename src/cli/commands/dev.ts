// `holdfast dev`: runs a cluster for development, and exits with its parent process. A single node runs in this process,
// and src/local runs several. The data persists, so that locks and job runs outlast a restart.
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { Option } from 'commander'
import type { Command } from 'commander'
import type * as localCluster from '../../local/dev.ts'
import { Failure } from '../common/failures.ts'
import { count, withExamples } from '../common/flags.ts'
import { ifInstalled, rethrowAsFileFailure } from '../common/offline.ts'
import { writeOut } from '../output/output.ts'
import { exitWithParent, nodeStopSignals } from '../supervise/parent-exit.ts'
import { startNode } from './serve.ts'
import { printable } from '../output/table.ts'

interface DevFlags {
  readonly nodes: '1' | '3' | '5'
  readonly faults: boolean
  readonly port: number
  readonly data?: string
  readonly redis?: number
}

const host = '127.0.0.1'
/** The port that the other commands connect to by default. */
const defaultPort = 7101
/** The Redis port of the first node of `./cluster.sh up --redis`. */
const defaultRedisPort = 7301
const baseDirectory = '.holdfast'
const defaultDataDirectory = `${baseDirectory}/dev`
const defaultClusterDirectory = `${baseDirectory}/dev-cluster`
const pollMs = 250

export function addDev(program: Command): void {
  const parsePort = count({ min: 1, max: 65_535 })
  const examples = [
    'holdfast dev',
    'holdfast dev --nodes 3 --faults',
    'holdfast dev --redis --port 7111 --data /tmp/dev',
  ]
  const command = withExamples(program.command('dev'), ...examples)
    .summary('run a local cluster for development')
    .description(about)
    .addOption(new Option('--nodes <count>', 'number of nodes').choices(['1', '3', '5']).default('1', '1'))
    .option('--faults', 'allow `holdfast dev split`', false)
    .addOption(
      new Option('--port <port>', `port of the first node on ${host}`).default(defaultPort).argParser(parsePort),
    )
    .addOption(
      new Option('--redis [port]', 'also serve Redis lock libraries on this port')
        .preset(String(defaultRedisPort))
        .argParser(parsePort),
    )
    .option(
      '--data <dir>',
      `data directory (default: ${defaultDataDirectory}, or ${defaultClusterDirectory} for several nodes)`,
    )
    .action(dev)
  addClusterCommands(command)
}

const about =
  'Run a cluster in the foreground, until Control-C or until the parent process exits. A single node has no ' +
  'replication, so locks cannot be acquired or renewed while it is down. Several nodes use consecutive ports.'

/** The commands for a cluster that `holdfast dev --nodes` runs in another terminal. */
function addClusterCommands(parent: Command): void {
  const subcommand = (usage: string, description: string, example = usage): Command =>
    withExamples(parent.command(usage), `holdfast dev ${example}`)
      .description(description)
      .option('--data <dir>', 'data directory of the cluster', defaultClusterDirectory)
  // Commander gives the flag to the parent, which has one of the same name.
  const data = (): string => parent.opts<DevFlags>().data ?? defaultClusterDirectory
  subcommand('split <node...>', 'cut these nodes off from the others', 'split 1').action((nodes: string[]) =>
    withLocalCluster((local) => local.splitCluster(data(), nodes)),
  )
  subcommand('heal', 'reconnect all nodes').action(() => withLocalCluster((local) => local.healCluster(data())))
  subcommand('status', 'show the status of every node, and the split').action(() =>
    withLocalCluster((local) => local.showCluster(data())),
  )
}

async function dev({ nodes, faults, port, redis, data }: DevFlags): Promise<void> {
  if (faults && nodes === '1') throw new Failure('usage', '--faults needs --nodes 3 or --nodes 5. Nothing was done')
  exitWithParent(nodeStopSignals)
  if (nodes === '1') return runNode({ port, redis, data: data ?? defaultDataDirectory })
  await withLocalCluster((local) => {
    const isDefaultData = data === undefined
    if (isDefaultData) hideFromGit()
    const directory = { data: data ?? defaultClusterDirectory, isDefaultData }
    return local.runCluster({ nodes: Number(nodes), faults, port, redis, ...directory })
  })
}

/** Loads src/local, which the package `holdfast-client` omits. */
async function withLocalCluster(action: (local: typeof localCluster) => Promise<void>): Promise<void> {
  const local = await ifInstalled(import('../../local/dev.ts'))
  if (local === null)
    throw new Failure('usage', 'only the client is installed. To run a cluster, install the package holdfast')
  await action(local).catch((error: unknown) => {
    // That module is not in the CLI's bundle, so it has its own copy of the class.
    if (error instanceof local.Failure) throw new Failure(error.ending, error.message, { cause: error })
    rethrowAsFileFailure(error)
  })
}

async function runNode({
  port,
  data,
  redis,
}: {
  port: number
  data: string
  redis: number | undefined
}): Promise<never> {
  const url = `http://${host}:${port}`
  if ((await portIfFree(port)) === null)
    throw new Failure(
      'usage',
      `port ${port} is in use, possibly by a running cluster. To start a separate node, use --port and --data`,
    )
  if (redis !== undefined && (redis === port || (await portIfFree(redis)) === null))
    throw new Failure('usage', `port ${redis} is in use. To serve Redis clients on another port, use --redis PORT`)
  // A single node has no peers, so any free port will do as its peer port.
  const peers = `${host}:${await portIfFree(0)}`
  if (data === defaultDataDirectory) hideFromGit()
  const node = ['--id', 'dev', '--members', `dev=${peers}`, '--peer-listen', peers, '--data', data, '--disposable']
  if (redis !== undefined) node.push('--redis', `${host}:${redis}`)
  const level = process.env['HOLDFAST_LOG_LEVEL'] || 'warn'
  await startNode([...node, '--http', `${host}:${port}`, '--http-url', url, '--log-level', level])
  while (!(await isReady(url))) await setTimeout(pollMs)
  writeOut(welcome({ url, data, redis }))
  // Never resolves: the node exits the process when it shuts down.
  return new Promise(() => {})
}

function welcome({ url, data, redis }: { url: string; data: string; redis: number | undefined }): string {
  const redisExample =
    redis === undefined
      ? ''
      : `Or as a Redis client:\n\n  redis-cli -p ${redis} SET hello-redis my-value NX PX 30000\n\n`
  const endpoints = url.endsWith(`:${defaultPort}`) ? '' : `HOLDFAST_ENDPOINTS=${url} `
  return `Development node listening on ${url} (data directory: ${printable(data)}). Acquire a lock:

  ${endpoints}holdfast run hello -- echo "the lock is mine"

Or from Node.js:

  import { LockClient } from 'holdfast'
  const client = new LockClient({ endpoints: ['${url}'] })
  await client.withLock('hello', async () => console.log('the lock is mine'))
  await client.close()

Or from Python:

  import holdfast
  with holdfast.Client("${url}") as client, client.lock("hello"): print("the lock is mine")

${redisExample}Press Control-C to stop the node.
`
}

/** Returns the port if it is free, or null if it is in use. For port 0 the operating system picks a free port. */
async function portIfFree(port: number): Promise<number | null> {
  const server = createServer().listen(port, host)
  try {
    await once(server, 'listening')
  } catch {
    return null
  }
  const address = server.address()
  server.close()
  await once(server, 'close')
  return typeof address === 'object' ? (address?.port ?? null) : null
}

/** Creates the default data directory with a .gitignore that excludes all its contents. */
function hideFromGit(): void {
  if (existsSync(baseDirectory)) return
  mkdirSync(baseDirectory)
  writeFileSync(`${baseDirectory}/.gitignore`, '*\n')
}

/** The request has an agent of its own, because the global one may use a proxy even for loopback. */
async function isReady(url: string): Promise<boolean> {
  const { get } = await import('node:http')
  return new Promise((resolve) => {
    const request = get(`${url}/readyz`, { agent: false }, (response) => resolve(response.resume().statusCode === 200))
    request.on('error', () => resolve(false))
  })
}
