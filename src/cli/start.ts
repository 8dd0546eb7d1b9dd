// Parses the command line, runs one command, and exits with the matching code (common/exit-codes.ts). A failure is
// reported as one line on stderr.
import { setTimeout as sleep } from 'node:timers/promises'
import { CommanderError } from 'commander'
import { printableJson } from '../base/printable-json.ts'
import { exitCodes } from './common/exit-codes.ts'
import { Failure, failureAsJson, failureOf } from './common/failures.ts'
import { exitOnSignalsAsPid1 } from './supervise/pid1.ts'
import { flushStderr, keepStderrBlocking, Output, writeErr, writeFinalErr } from './output/output.ts'
import { exitWithNpx, nodeStopSignals } from './supervise/parent-exit.ts'
import { encodingWarnings, rejectChangedInputs } from './supervise/raw-arguments.ts'
import { raiseCaughtSignal, signalToRaise } from './supervise/signals.ts'
import { isServe, serve } from './commands/serve.ts'
import { printable } from './output/table.ts'
import { createProgram } from './program.ts'

/** How long a process that ends by a signal waits for the reader of its last messages. */
const flushMaxMs = 2000

export async function start(): Promise<void> {
  exitOnSignalsAsPid1()
  exitWithNpx(isServe(process.argv) ? nodeStopSignals : undefined)
  if (!isServe(process.argv)) return runCommand()
  warnOfEncodings()
  await serve().catch((error: unknown) => process.exit(reportFailure(error)))
}

function warnOfEncodings(): void {
  for (const warning of encodingWarnings()) new Output({ json: wantsJson() }).remark(warning)
}

async function runCommand(): Promise<never> {
  keepStderrBlocking()
  process.on('uncaughtException', exitAsBug)
  process.on('unhandledRejection', exitAsBug)
  try {
    rejectChangedInputs()
    warnOfEncodings()
    const program = await createProgram(process.argv[2])
    await program.parseAsync()
  } catch (error) {
    // A full queue would drop the message.
    await flushStderr()
    process.exitCode = reportFailure(error)
  }
  const endsBySignal = signalToRaise(Number(process.exitCode)) !== null
  await (endsBySignal ? Promise.race([flushStderr(), sleep(flushMaxMs)]) : flushStderr())
  process.once('exit', raiseCaughtSignal)
  // Exit explicitly, so that idle connections do not keep the process alive.
  process.exit()
}

/** Returns the exit code. */
function reportFailure(error: unknown): number {
  let failure: Failure
  try {
    failure = error instanceof CommanderError ? usageFailure(error) : failureOf(error)
  } catch (bug) {
    exitAsBug(bug)
  }
  const text = wantsJson() ? printableJson(failureAsJson(failure)) : `holdfast: ${failure.message}`
  writeErr(`${text.replaceAll('\n', ' ')}\n`)
  return exitCodes[failure.ending].code
}

function wantsJson(): boolean {
  return process.argv.slice(2, process.argv.includes('--') ? process.argv.indexOf('--') : undefined).includes('--json')
}

/** Converts a commander parse error to a usage failure. Exits directly if commander has printed the help. */
function usageFailure({ exitCode, message }: CommanderError): Failure {
  if (exitCode === 0) process.exit(0)
  // No command was given, and commander has printed the help.
  if (message === '(outputHelp)') process.exit(exitCodes.usage.code)
  // Redact URL passwords and access keys from the echoed arguments, because the message may end up in a log.
  const [, mistake = '', suggestion = ''] = /^(?:error: )?(.*?)(?:\n\((Did you mean [^\n]*\?)\))?$/s.exec(message) ?? []
  const redacted = mistake
    .replace(/\.$/, '')
    .replaceAll(/(hf_\w{12})_\w+/g, '$1_..')
    .replaceAll(/[^/\s'",]*@/g, '...@')
  return new Failure(
    'usage',
    `${printable(`${redacted}. ${suggestion}`).trimEnd()} Nothing was done. Run \`holdfast --help\` or \`holdfast COMMAND --help\` for usage`,
  )
}

/** Reports an unexpected error with its stack trace, and exits. */
function exitAsBug(error: unknown): never {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
  writeFinalErr(
    `${text}\nholdfast: internal error. This is a bug in Holdfast; please report it with the stack trace above\n`,
  )
  process.exit(exitCodes.bug.code)
}
