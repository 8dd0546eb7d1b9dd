// `file read` and `file update`: the file guard for shell scripts and programs in any language. This file has the help,
// the choice of the token and the exit codes. file-transfer.ts does the work.
import { stat } from 'node:fs/promises'
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { exitCodes } from '../common/exit-codes.ts'
import { Failure } from '../common/failures.ts'
import { count, withExamples } from '../common/flags.ts'
import { codeOf } from '../common/offline.ts'
import { Output, StdoutError, writeOut } from '../output/output.ts'
import { printable } from '../output/table.ts'
import { findCommand } from '../supervise/find-command.ts'
import { inheritedStdio, isUnderNohup } from '../supervise/inheritance.ts'
import { withOriginalBytes } from '../supervise/raw-arguments.ts'
import { SignalHandler, signalCode } from '../supervise/signals.ts'
import { printFile, updateFile } from './file-transfer.ts'

interface FileFlags {
  readonly token?: number
  readonly allowUnsafeFileSystem?: true
}

interface UpdateFlags extends FileFlags {
  readonly allowEmpty?: true
}

const parseToken = count({ min: 1 })

/** Commander does not wrap this help text, so its lines must fit an 80-column terminal. */
const failureHelp = `
Exit codes:
  ${exitCodes.usage.code}  there is no valid token, or \`update\` runs under a shared lock
  ${exitCodes.lost.code}  the token is stale; nothing was written
  ${exitCodes.outcome_unknown.code}  on NFS, the write may or may not have been stored
  ${exitCodes.bad_file.code}  an I/O error, a conflict, an unsafe file system, or empty output
  ${exitCodes.no_such_file.code}  \`read\` found that the file does not exist`

export function addFile(program: Command): void {
  const updateExample = 'holdfast run hosts -- holdfast file update hosts.txt -- sort -u'
  const readExample = 'holdfast run --shared hosts -- holdfast file read hosts.txt'
  const file = withExamples(program.command('file'), updateExample, readExample)
    .summary('read or update a file with a fencing token')
    .description(
      'Read or update a file on a local disk or on NFS, and reject former lock holders. No cluster is needed.',
    )
  const subcommand = (name: string, example: string): Command =>
    withExamples(file.command(name), example)
      .argument('<path>', 'the guarded file; a symbolic link is followed', parsePath)
      .addOption(
        new Option('--token <token>', 'fencing token (default: that of the innermost `holdfast run`)').argParser(
          parseToken,
        ),
      )
      .option('--allow-unsafe-file-system', 'accept SMB, FUSE, a soft NFS mount and others that can lose data')
      .addHelpText('after', failureHelp)
  subcommand('read', readExample)
    .summary('print the file')
    .description('Print the latest content of the file. From then on, no lower token can write it.')
    .action(read)
  subcommand('update', updateExample)
    .usage('[options] <path> -- <command...>')
    .summary("replace the file with a command's output")
    .description(
      "Run a command with the file's content on stdin, which is empty if the file does not exist. If the command exits with 0, atomically replace the file with its stdout. Otherwise keep the file, and exit with the command's code. Updates with the same token take turns.",
    )
    .argument('<command...>', 'the command and its arguments')
    .option('--allow-empty', 'empty the file if the command prints nothing, instead of failing')
    .action(update)
}

async function read(path: string, flags: FileFlags): Promise<void> {
  const token = flags.token ?? tokenIn('HOLDFAST_READING_TOKEN') ?? tokenOfRun()
  await checkRegularFile(path)
  const file = { path, token, warn, allowUnsafeFileSystem: flags.allowUnsafeFileSystem === true }
  const exists = await printFile(file, writeOut).catch((error: unknown) => {
    throw error instanceof StdoutError ? error : fileFailure(`cannot read ${path}`, error)
  })
  if (!exists) throw new Failure('no_such_file', `${printable(path)} does not exist`)
}

async function update(path: string, command: readonly string[], flags: UpdateFlags): Promise<void> {
  const token = writingToken(flags)
  const [name = ''] = command
  const found = findCommand(name)
  if (found.kind !== 'found') {
    const what = found.kind === 'cannot_run' ? 'cannot be executed' : 'was not found'
    throw new Failure(found.kind, printable(`the command ${name} ${what}. ${path} was not changed`))
  }
  await checkRegularFile(path)
  using signals = new SignalHandler({ ignoresHangup: isUnderNohup })
  const producer = {
    command: withOriginalBytes(command),
    otherStdio: inheritedStdio.slice(2),
    signal: signals.ended,
    allowEmpty: flags.allowEmpty === true,
  }
  const file = { path, token, warn, allowUnsafeFileSystem: flags.allowUnsafeFileSystem === true }
  const end = await updateFile(file, producer).catch((error: unknown) => {
    throw fileFailure(`cannot update ${path}`, error)
  })
  if (end.kind === 'written') return
  if (end.kind === 'no_output') {
    const advice = 'The command must print the new content. To empty the file, pass --allow-empty'
    throw new Failure('bad_file', printable(`${path} was not changed, because ${name} printed nothing. ${advice}`))
  }
  if (end.kind === 'nested') {
    const why = 'this update runs inside another update of that file, and would wait for it. Run one after the other'
    throw new Failure('bad_file', `${printable(path)} was not changed, because ${why}`)
  }
  if (end.kind === 'conflict') {
    const advice = 'The command must print the new content instead of editing the file'
    throw new Failure(
      'bad_file',
      `${printable(path)} changed while the command ran, so its output was discarded. ${advice}`,
    )
  }
  if (end.kind === 'not_started')
    throw new Failure('cannot_run', printable(`cannot start ${name} (${end.reason}). ${path} was not changed`))
  if (end.kind === 'abandoned') process.exitCode = signals.code ?? signalCode('SIGTERM')
  else process.exitCode = end.kind === 'exited' ? end.code : signalCode(end.signal)
  warn(`${path} was not changed, because ${end.kind === 'abandoned' ? 'holdfast was stopped' : `${name} failed`}`)
}

/** Opening a named pipe would block, and an update would replace a device. The guard reports all other problems. */
async function checkRegularFile(path: string): Promise<void> {
  const found = await stat(path).catch(() => null)
  if (found?.isFile() === false)
    throw new Failure('bad_file', `${printable(path)} is not a regular file. Nothing was done`)
}

/** An explicit token may belong to an exclusive lock further out, but not to the shared lock itself. */
function writingToken({ token }: FileFlags): number {
  const reading = tokenIn('HOLDFAST_READING_TOKEN')
  if (reading !== null && (token === undefined || token === reading || token === tokenIn('HOLDFAST_TOKEN')))
    throw new Failure(
      'usage',
      'a shared lock cannot write the file. Nothing was done. Remove --shared from `holdfast run`',
    )
  return token ?? tokenOfRun()
}

function tokenOfRun(): number {
  const token = tokenIn('HOLDFAST_TOKEN')
  if (token !== null) return token
  throw new Failure('usage', 'no fencing token was given. Run this command under `holdfast run`, or pass --token')
}

function tokenIn(variable: string): number | null {
  const text = process.env[variable] ?? ''
  try {
    return text === '' ? null : parseToken(text)
  } catch (cause) {
    throw new Failure('usage', `${variable} is not a fencing token: ${printable(text)}. Nothing was done`, { cause })
  }
}

function parsePath(text: string): string {
  if (text === '') throw new InvalidArgumentError('The path is empty.')
  return text
}

/** Returns any error that is neither the guard's nor the file system's unchanged, because it is a bug. */
function fileFailure(what: string, cause: unknown): unknown {
  const code = codeOf(cause)
  if (!(cause instanceof Error) || code === null) return cause
  const message = printable(cause.message)
  if (code === 'token_stale') return new Failure('lost', `${message}. Stop the work that the lock protected`, { cause })
  if (code === 'outcome_unknown') return new Failure('outcome_unknown', message, { cause })
  return new Failure('bad_file', `${printable(what)}: ${message}`, { cause })
}

function warn(message: string): void {
  new Output({ json: false }).remark(printable(message))
}
