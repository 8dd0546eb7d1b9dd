// `holdfast dev`: runs a single-node cluster for development in this process, and exits with its parent process. The
// data persists, so that locks and job runs outlast a restart.
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { Option } from 'commander'
import type { Command } from 'commander'
import { Failure } from '../common/failures.ts'
import { count, withExamples } from '../common/flags.ts'
import { writeOut } from '../output/output.ts'
import { exitWithParent, nodeStopSignals } from '../supervise/parent-exit.ts'
import { startNode } from './serve.ts'
import { printable } from '../output/table.ts'

interface DevFlags {
  readonly port: number
  readonly data: string
  readonly redis?: number
}

const host = '127.0.0.1'
/** The port that the other commands connect to by default. */
const defaultPort = 7101
/** The Redis port of the first node of `./cluster.sh up --redis`. */
const defaultRedisPort = 7301
const baseDirectory = '.holdfast'
const defaultDataDirectory = `${baseDirectory}/dev`
const pollMs = 250

export function addDev(program: Command): void {
  const parsePort = count({ min: 1, max: 65_535 })
  const examples = ['holdfast dev', 'holdfast dev --redis', 'holdfast dev --port 7111 --data /tmp/holdfast']
  withExamples(program.command('dev'), ...examples)
    .summary('run a single-node cluster for development')
    .description(about)
    .addOption(new Option('--port <port>', `port on ${host} to listen on`).default(defaultPort).argParser(parsePort))
    .addOption(
      new Option('--redis [port]', 'also serve Redis lock libraries on this port')
        .preset(String(defaultRedisPort))
        .argParser(parsePort),
    )
    .option('--data <dir>', 'data directory', defaultDataDirectory)
    .action(dev)
}

const about =
  'Run a single-node cluster in the foreground. There is no replication, so locks cannot be acquired or renewed ' +
  'while it is down. The node exits when its parent process exits.'

async function dev({ port, data, redis }: DevFlags): Promise<never> {
  exitWithParent(nodeStopSignals)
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

async function isReady(url: string): Promise<boolean> {
  try {
    return (await fetch(`${url}/readyz`)).ok
  } catch {
    return false
  }
}
