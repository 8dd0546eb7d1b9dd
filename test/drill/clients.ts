// Turns the recipe of each client into the commands of a replica. Only its settings are replaced: they come from the
// variables JOB, CRON, DRAIN (in seconds), GROUP and PARTITIONS, so that Go and Java need only one build.
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { build, moduleDirectory } from '../go/go.ts'
import { compile, quickStart } from '../java/java.ts'
import { pythonEnvironment, pythons } from '../python/python.ts'
import { root } from '../support/compiled.ts'
import { pathWithCli } from '../support/docs/pages.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { workDirectory } from './ledger.ts'
import { recipe } from './recipes.ts'

export interface Client {
  readonly name: string
  /** One for each process of a replica. */
  readonly commands: readonly (readonly string[])[]
  readonly env?: Readonly<Record<string, string>>
  /** The exit code or signal of an orderly shutdown. */
  readonly exit: number | NodeJS.Signals
}

export async function prepareClients(t: Test): Promise<readonly Client[]> {
  return [
    nodeClient(t),
    pythonClient('Python'),
    pythonClient('asyncio'),
    await goClient(t),
    await javaClient(t),
    cliClient(t),
  ]
}

function nodeClient(t: Test): Client {
  const source = recipe(
    { heading: 'Node.js', language: 'js' },
    {
      './work.js': join(workDirectory, 'work.js'),
      "'report', '30 2 * * *'": 'process.env.JOB, process.env.CRON',
      'drainMs: 600_000': 'drainMs: process.env.DRAIN * 1000',
      "'orders', 12": 'process.env.GROUP, Number(process.env.PARTITIONS)',
    },
  )
  const project = temporaryDirectory(t)
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(root, join(project, 'node_modules/holdfast'))
  writeFileSync(join(project, 'main.mjs'), source)
  return { name: 'Node.js', commands: [[process.execPath, join(project, 'main.mjs')]], exit: 0 }
}

function pythonClient(name: 'Python' | 'asyncio'): Client {
  const source = recipe(
    { heading: name, language: 'python' },
    {
      '"report", "30 2 * * *"': 'os.environ["JOB"], os.environ["CRON"]',
      'drain=600': 'drain=int(os.environ["DRAIN"])',
      '"orders", 12': 'os.environ["GROUP"], int(os.environ["PARTITIONS"])',
    },
  )
  return { name, commands: [[pythons.oldest, '-c', `import os\n${source}`]], env: pythonEnvironment, exit: 0 }
}

async function goClient(t: Test): Promise<Client> {
  const main = recipe(
    { heading: 'Go', language: 'go' },
    {
      '"report", "30 2 * * *"': 'os.Getenv("JOB"), os.Getenv("CRON")',
      '10*time.Minute': 'time.Duration(setting("DRAIN"))*time.Second',
      '"orders", holdfast.Count(12)': 'os.Getenv("GROUP"), holdfast.Count(setting("PARTITIONS"))',
    },
  )
  const imports = ['context', 'errors', 'log', 'os', 'os/signal', 'syscall', 'time', 'holdfast.invalid/holdfast']
  const directory = join(moduleDirectory, 'internal/adapter')
  const program = await build(t, directory, {
    [join(directory, 'main.go')]: ['package main', ...imports.map((path) => `import "${path}"`), main].join('\n'),
    [join(directory, 'work.go')]: readFileSync(join(workDirectory, 'work.go'), 'utf8'),
  })
  return { name: 'Go', commands: [[program]], env: { GORACE: 'atexit_sleep_ms=0' }, exit: 0 }
}

async function javaClient(t: Test): Promise<Client> {
  const main = recipe(
    { heading: 'Java', language: 'java' },
    {
      '"report", "30 2 * * *"': 'System.getenv("JOB"), System.getenv("CRON")',
      'Duration.ofMinutes(10)': 'Duration.ofSeconds(Long.parseLong(System.getenv("DRAIN")))',
      '"orders", 12': 'System.getenv("GROUP"), Integer.parseInt(System.getenv("PARTITIONS"))',
    },
  )
  const imports = ['holdfast.*', 'java.time.Duration'].map((name) => `import ${name};`).join('')
  const classPath = await compile(t, {
    Main: `${imports} class Main { ${main} }`,
    Tasks: readFileSync(join(workDirectory, 'Tasks.java'), 'utf8'),
  })
  const oneLineEach = '-Djava.util.logging.SimpleFormatter.format=%5$s%n'
  // A JVM exits with 128 plus the number of the signal.
  return { name: 'Java', commands: [['java', ...quickStart, oneLineEach, '-cp', classPath, 'Main']], exit: 143 }
}

function cliClient(t: Test): Client {
  const session = recipe(
    { heading: 'CLI and systemd', language: 'console' },
    {
      "report '30 2 * * *'": '"$JOB" "$CRON"',
      '--drain 10m': '--drain "$DRAIN"s',
      'orders -n 12': '"$GROUP" -n "$PARTITIONS"',
    },
  )
  const commands = [...session.matchAll(/^\$ (.*)/gm)].map(([, line]) => ['sh', '-c', `exec ${line}`])
  return { name: 'CLI', commands, env: { PATH: pathWithCli(temporaryDirectory(t)) }, exit: 'SIGTERM' }
}
