// Turns the recipe and the transaction of each client into the commands of a replica. A recipe changes in only two ways.
// Its settings come from the variables JOB, CRON, DRAIN and GRACE (in seconds), GROUP and PARTITIONS, so that Go and Java
// need only one build. One added call starts a leader, critical sections and a yearly job under the prefix APP, if
// YEARLY is set.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { build } from '../../support/toolchains/go.ts'
import { compile, quickStart } from '../../support/toolchains/java.ts'
import { interpreter, pythonEnvironment } from '../../support/toolchains/python.ts'
import { root } from '../../support/checkout.ts'
import { deploymentGuide } from '../../support/docs/pages.ts'
import { current, latestRelease, sourcesOf } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { workDirectory } from './ledger.ts'
import { recipe, transaction, withSettings } from './recipes.ts'

type Command = readonly string[]

export interface Client {
  readonly name: string
  /** One for each process of a replica. */
  readonly commands: readonly Command[]
  /** The processes for the leader, the critical sections and stalled work, if those need their own. */
  readonly otherCommands?: readonly Command[]
  /** Files to add to the working directory. */
  readonly files?: Readonly<Record<string, string>>
  readonly env?: Readonly<Record<string, string>>
  /** The exit code or signal of an orderly shutdown. */
  readonly exit: number | NodeJS.Signals
  /** Whether it kills a batch that does not stop, instead of waiting for it. */
  readonly killsWork?: boolean
}

export async function prepareClients(t: Test): Promise<readonly Client[]> {
  const [go, java] = await Promise.all([goClient(t), javaClients(t)])
  return [...interpretedClients(t), go, ...java]
}

/** The applications that need no compiler. */
export function interpretedClients(t: Test): readonly Client[] {
  return [nodeClient(t), pythonClient(), djangoClient(), asyncioClient(), cliClient()]
}

function readWork(file: string): string {
  return readFileSync(join(workDirectory, file), 'utf8')
}

function nodeRecipe(t: Test, release: Build): string {
  const page = sourcesOf(release, { path: deploymentGuide, scratch: temporaryDirectory(t) })
  const source = recipe(
    { page, heading: 'Node.js', language: 'js' },
    {
      "'report', '30 2 * * *'": 'process.env.JOB, process.env.CRON',
      'drainMs: 600_000': 'drainMs: process.env.DRAIN * 1000',
      "'orders', 12, consume)": 'process.env.GROUP, Number(process.env.PARTITIONS), consume)\nstartOtherWork(client)',
    },
  )
  return `import { startOtherWork } from './work.js'\n${source}`
}

/** A replica runs the recipe of the package that is installed when it starts, because a recipe may use new features. */
function nodeClient(t: Test): Client {
  const files = {
    'package.json': '{ "type": "module" }',
    'main.js': [
      "import installed from './node_modules/holdfast/package.json' with { type: 'json' }",
      `await import(installed.version === '${latestRelease.version}' ? './released.js' : './current.js')`,
    ].join('\n'),
    'released.js': nodeRecipe(t, latestRelease),
    'current.js': nodeRecipe(t, current),
    'billing.js': transaction('Node.js', 'js'),
  }
  return { name: 'Node.js', commands: [[process.execPath, 'main.js']], files, exit: 0 }
}

function pythonRecipe({ heading, workModule }: { heading: string; workModule: string }): string {
  const source = recipe(
    { heading, language: 'python' },
    {
      '"report", "30 2 * * *"': 'os.environ["JOB"], os.environ["CRON"]',
      'drain=600': 'drain=int(os.environ["DRAIN"])',
      '"orders", 12': 'os.environ["GROUP"], int(os.environ["PARTITIONS"])',
    },
  )
  const extended = source.replace(/ as client:\n( +)/, '$&start_other_work(client)\n$1')
  return `import os\nfrom ${workModule} import start_other_work\n${extended}`
}

function pythonClient(): Client {
  const files = {
    'scheduler.py': pythonRecipe({ heading: 'Python', workModule: 'work' }),
    'billing.py': transaction('SQLAlchemy', 'python'),
  }
  return { name: 'Python', commands: [[interpreter, 'scheduler.py']], files, env: pythonEnvironment, exit: 0 }
}

export function djangoClient(): Client {
  const files = {
    'reports/management/commands/scheduler.py': pythonRecipe({ heading: 'Django', workModule: 'reports.jobs' }),
    'billing.py': transaction('Django', 'python'),
  }
  const env = { ...pythonEnvironment, DJANGO_SETTINGS_MODULE: 'reports.settings' }
  return { name: 'Django', commands: [[interpreter, '-m', 'django', 'scheduler']], files, env, exit: 0 }
}

export function asyncioClient(): Client {
  const files = {
    'scheduler.py': pythonRecipe({ heading: 'asyncio', workModule: 'async_work' }),
    'billing.py': transaction('asyncio', 'python'),
  }
  return { name: 'asyncio', commands: [[interpreter, 'scheduler.py']], files, env: pythonEnvironment, exit: 0 }
}

async function goClient(t: Test): Promise<Client> {
  const main = recipe(
    { heading: 'Go', language: 'go' },
    {
      '"report", "30 2 * * *"': 'os.Getenv("JOB"), os.Getenv("CRON")',
      '10*time.Minute': 'time.Duration(setting("DRAIN"))*time.Second',
      '"orders", holdfast.Count(12)': 'os.Getenv("GROUP"), holdfast.Count(setting("PARTITIONS"))',
      'ended :=': 'startOtherWork(client)\nended :=',
    },
  )
  const standard = [
    'context',
    'database/sql',
    'database/sql/driver',
    'errors',
    'fmt',
    'log',
    'os',
    'os/signal',
    'syscall',
    'time',
  ]
  const imports = [...standard, 'holdfast.invalid/holdfast'].map((path) => `import "${path}"`)
  // This module has the PostgreSQL driver.
  const directory = join(root, 'test/clients/go/guide')
  const program = await build(t, directory, {
    [join(directory, 'main.go')]: ['package main', ...imports, main, transaction('Go', 'go')].join('\n'),
    [join(directory, 'work.go')]: readWork('work.go'),
  })
  return { name: 'Go', commands: [[program]], env: { GORACE: 'atexit_sleep_ms=0' }, exit: 0 }
}

function readExample(javaClass: string): string {
  return readFileSync(join(root, `examples/java-workers/src/main/java/workers/${javaClass}.java`), 'utf8')
}

async function javaClients(t: Test): Promise<readonly Client[]> {
  const settings = {
    '"report", "30 2 * * *"': 'System.getenv("JOB"), System.getenv("CRON")',
    'Duration.ofMinutes(10)': 'Duration.ofSeconds(Long.parseLong(System.getenv("DRAIN")))',
    '"orders", 12': 'System.getenv("GROUP"), Integer.parseInt(System.getenv("PARTITIONS"))',
    'Worker reports =': 'jobs.startOtherWork(client);\nWorker reports =',
  }
  const sources = {
    ...Object.fromEntries(
      ['Jobs', 'JobsConfiguration', 'Ledger', 'Prices'].map((name) => [name, readWork(`${name}.java`)]),
    ),
    Tasks: readWork('Tasks.java')
      .replace('// THE RECIPE', recipe({ heading: 'Java', language: 'java' }, settings))
      .replace('// THE TRANSACTION', transaction('JDBC', 'java')),
    Application: readExample('Application'),
    Billing: readExample('Billing'),
    HoldfastConfiguration: readExample('HoldfastConfiguration'),
    Workers: withSettings(readExample('Workers'), settings),
  }
  const classPath = await compile(t, sources, [join(root, 'node_modules/.cache/holdfast-drill/*')])
  const java = ['java', ...quickStart, '-Xmx128m', '-cp', classPath]
  const oneLineEach = '-Djava.util.logging.SimpleFormatter.format=%5$s%n'
  const quietPool = [
    '-Dslf4j.provider=org.slf4j.helpers.NOP_FallbackServiceProvider',
    '-Dslf4j.internal.verbosity=WARN',
  ]
  const quietSpring = ['--spring.main.banner-mode=off', '--logging.level.root=warn']
  // A JVM exits with 128 plus the number of the signal.
  return [
    { name: 'Java', commands: [[...java, oneLineEach, ...quietPool, 'workers.Tasks']], exit: 143 },
    { name: 'Spring', commands: [[...java, 'workers.Application', ...quietSpring]], exit: 143 },
  ]
}

function cliClient(): Client {
  const session = recipe(
    { heading: 'CLI and systemd', language: 'console' },
    {
      "report '30 2 * * *'": '"$JOB" "$CRON"',
      '--drain 10m': '--drain "$DRAIN"s',
      'orders -n 12': '"$GROUP" -n "$PARTITIONS"',
      '--grace 10s': '--grace "$GRACE"s',
    },
  )
  const inShell = (line: string): Command => ['sh', '-c', `exec ${line}`]
  return {
    name: 'CLI',
    commands: (session.match(/(?<=^\$ ).*/gm) ?? []).map(inShell),
    otherCommands: [
      inShell('./repeat.sh holdfast elect "$APP/leader" -- ./consume.sh'),
      inShell('./repeat.sh holdfast run "$APP/section" -- ./report.sh'),
      ['./delegate.sh'],
    ],
    files: { 'billing.sh': transaction('psql', 'sh') },
    exit: 'SIGTERM',
    killsWork: true,
  }
}
