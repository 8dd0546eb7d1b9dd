// `holdfast serve`: runs a cluster node in this process. Its flags, exit codes and signals are those of src/main.ts,
// which receives the same arguments without the word `serve`.
import type { Command } from 'commander'
import { Failure } from '../common/failures.ts'
import { examplesText, withExamples } from '../common/flags.ts'
import { writeOut } from '../output/output.ts'

const example = `holdfast serve --id n1 --members n1=10.0.0.1:7201,n2=10.0.0.2:7201,n3=10.0.0.3:7201 --http 10.0.0.1:7101 --trusted-network`

/** Registers `serve` only for help and completion. main.ts runs it without commander. */
export function addServe(program: Command): void {
  withExamples(program.command('serve'), example)
    .summary('run a cluster node')
    .argument('[flags...]', 'see `holdfast serve --help`')
    .helpOption(false)
}

/** Whether the command line is `holdfast serve ...` or `holdfast help serve`. */
export function isServe([, , first, second]: readonly string[]): boolean {
  return first === 'serve' || (first === 'help' && second === 'serve')
}

export async function serve(): Promise<void> {
  const flags = process.argv[2] === 'help' ? ['--help'] : process.argv.slice(3)
  if (flags.includes('--help') || flags.includes('-h')) writeOut(`${examplesText([example])}\n`)
  await startNode(flags)
}

/** Loads the server lazily, so other commands start without it. The package `holdfast-client` omits the server. */
export async function startNode(flags: readonly string[]): Promise<void> {
  process.argv.splice(2, Infinity, ...flags)
  try {
    await import('../../main.ts')
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ERR_MODULE_NOT_FOUND')) throw error
    throw new Failure('usage', 'only the client is installed. To run a node, install the package holdfast', {
      cause: error,
    })
  }
}
