// The program behind `cluster.sh`. It parses the command line, runs one command on the cluster in HOLDFAST_FOLDER, and
// exits with 0, with 1 after a failure, or with 2 for an unknown command.
import { readFileSync } from 'node:fs'
import { assert } from '../../base/assert.ts'
import { packageFile } from '../../base/package-files.ts'
import { Failure } from '../../cli/common/failures.ts'
import { writeErr } from '../../cli/output/output.ts'
import { lockDirectory } from '../cluster/directory-lock.ts'
import { readLayout } from '../cluster/layout.ts'
import { useCredentials } from '../cluster/security.ts'
import { hasBootstrapped, requireSavedBases } from './base-ports.ts'
import { accessOf, commands } from './commands.ts'
import { reportFailure } from './messages.ts'
import { isAnyRunning } from './preconditions.ts'

const flagNames = ['--secure', '--redis', '--faults']

// The process exits explicitly, because the nodes that it has started keep running.
void run(process.argv.slice(2)).then(
  (exitCode) => process.exit(exitCode ?? 0),
  (error: unknown) => {
    reportFailure(error)
    process.exit(1)
  },
)

async function run(args: readonly string[]): Promise<number | void> {
  const directory = process.env['HOLDFAST_FOLDER']
  assert(directory !== undefined, 'cluster.sh sets the directory')
  const [verb = '', ...words] = args.filter((word) => !flagNames.includes(word))
  // The script asks this before it builds.
  if (verb === 'is-running') return (await isAnyRunning(readLayout(directory))) ? 0 : 1

  const command = Object.hasOwn(commands, verb) ? commands[verb] : undefined
  if (command === undefined) {
    writeErr(`cluster.sh: unknown command ${verb}\n${readFileSync(packageFile('src/local/script/usage.txt'), 'utf8')}`)
    return 2
  }
  if (verb !== 'up' && verb !== 'restore' && args.some((word) => flagNames.includes(word)))
    throw new Failure('usage', '--secure, --redis and --faults can be used only with up or restore')
  await using _lock = await lockFor(verb, readLayout(directory).directory)
  const layout = readLayout(directory)
  // After a port conflict, a user sets other ports and then deletes the cluster that has never started.
  const isCleanup = (verb === 'down' || verb === 'wipe') && !hasBootstrapped(layout)
  if (!isCleanup) requireSavedBases(layout)
  useCredentials(layout)
  const flags = {
    secure: args.includes('--secure'),
    redis: args.includes('--redis'),
    faults: args.includes('--faults'),
  }
  return await command(layout, words, flags)
}

async function lockFor(verb: string, directory: string): Promise<AsyncDisposable | null> {
  const access = accessOf[verb]
  if (access === undefined) return null
  try {
    return await lockDirectory(directory, access)
  } catch (cause) {
    const advice = 'Set HOLDFAST_FOLDER to a writable directory'
    throw new Failure('bad_file', `cannot write to ${directory}. ${advice}`, { cause })
  }
}
