#!/usr/bin/env node
// The program `holdfast`: reads its command line, runs one command, and ends with the matching exit code
// (exit-codes.ts). Any failure is one line on stderr.
import { CommanderError } from 'commander'
import { exitCodes } from './exit-codes.ts'
import { Failure, failureAsJson, failureOf } from './failures.ts'
import { exitOnSignalsAsFirstProcess } from './first-process.ts'
import { writeErr } from './output.ts'
import { endWithNpx } from './parents.ts'
import { isServe, serve } from './serve.ts'
import { printable } from './table.ts'

exitOnSignalsAsFirstProcess()
endWithNpx()
if (isServe(process.argv)) await serve().catch(end)
else await main()

async function main(): Promise<never> {
  process.on('uncaughtException', endAsBug)
  process.on('unhandledRejection', endAsBug)
  try {
    // Loaded only now, so that a signal that arrives meanwhile has a handler.
    const { createProgram } = await import('./program.ts')
    await createProgram().parseAsync()
  } catch (error) {
    end(error)
  }
  // Idle connections must not delay the end of the process.
  process.exit()
}

function end(error: unknown): never {
  let failure: Failure
  try {
    failure = error instanceof CommanderError ? failureOfReading(error) : failureOf(error)
  } catch (bug) {
    endAsBug(bug)
  }
  const own = process.argv.slice(2, process.argv.includes('--') ? process.argv.indexOf('--') : undefined)
  const text = own.includes('--json') ? JSON.stringify(failureAsJson(failure)) : `holdfast: ${failure.message}`
  writeErr(`${text.replaceAll('\n', ' ')}\n`)
  process.exit(exitCodes[failure.ending].code)
}

/** The command line was wrong, or asked for help, which has been printed. */
function failureOfReading({ exitCode, message }: CommanderError): Failure {
  if (exitCode === 0) process.exit(0)
  // Without any command, help was printed.
  if (message === '(outputHelp)') process.exit(exitCodes.usage.code)
  // An address may contain a password and an argument a key, which must not get into a log.
  const [, mistake = '', suggestion = ''] = /^(?:error: )?(.*?)(?:\n\((Did you mean [^\n]*\?)\))?$/s.exec(message) ?? []
  const said = mistake
    .replace(/\.$/, '')
    .replaceAll(/(hf_\w{12})_\w+/g, '$1_..')
    .replaceAll(/[^/\s'",]*@/g, '...@')
  return new Failure(
    'usage',
    `${printable(`${said}. ${suggestion}`).trimEnd()} Nothing was done. \`holdfast help\` lists the commands, --help after a command its flags`,
  )
}

/** Prints the stack before the last line. */
function endAsBug(error: unknown): never {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
  writeErr(`${text}\nholdfast: this is a bug in holdfast: please report it with the lines above\n`)
  process.exit(exitCodes.bug.code)
}
