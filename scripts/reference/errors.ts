// Generates errors.md from the error codes of the API, the client and the guards, and from the exit codes.
import { errorRows } from '../../src/api/errors.ts'
import { exitCodes as cliExitCodes } from '../../src/cli/common/exit-codes.ts'
import type { Declarations } from './declarations.ts'
import { code, page, sentence, table } from './markdown.ts'

export function errorsPage(declarations: Declarations): string {
  const codesOf = (type: string): string =>
    table(
      ['Code', 'Meaning'],
      declarations.commentedLiterals(type).map(({ value, comment }) => [code(value), sentence(comment)]),
    )
  return page(
    'Error codes and exit codes',
    'the tables of error codes and exit codes in src',
    `[Error handling](../guides/error-handling.md) explains how a program should react to errors, and
[Troubleshooting](../operations/troubleshooting.md) how an operator should.`,
    '## API error codes',
    `The HTTP API reports an error as a [problem object](http-api.md#problem) (RFC 9457). Switch on its \`code\`. The Node.js client
passes the same code on in a \`HoldfastError\`.`,
    table(
      ['Code', 'Status', 'Meaning'],
      Object.entries(errorRows)
        .toSorted(([, a], [, b]) => a.status - b.status)
        .map(([name, { status, meaning, retryAfterS }]) => [
          code(name),
          String(status),
          `${sentence(meaning)}${retryAfterS === undefined ? '' : ' The response has a `Retry-After` header.'}`,
        ]),
    ),
    '## Client error codes',
    `The Node.js client rejects with a [\`HoldfastError\`](node-api.md#type-holdfasterror). Its \`code\` is an API error code or
one of these:`,
    codesOf('ClientErrorCode'),
    '## Guard error codes',
    'The guards of `holdfast/guard` throw a [`GuardError`](node-api.md#class-guarderror) with one of these codes:',
    codesOf('GuardErrorCode'),
    '## CLI exit codes',
    `\`holdfast run\` and \`holdfast elect\` exit with the exit code of the command that they ran. Otherwise 0 means success, and
128 + n means that signal n ended the process. With \`--json\`, the field \`error.ending\` has the reason.`,
    table(['Exit code', 'Reason', 'Meaning'], exitRows(cliExitCodes)),
    '## Node exit codes',
    'The [node reference](nodes.md#exit-codes) lists the exit codes of `holdfast serve`, with their remedies.',
  )
}

function exitRows(exitCodes: Readonly<Record<string, { readonly code: number; readonly meaning: string }>>) {
  return Object.entries(exitCodes)
    .toSorted(([, a], [, b]) => a.code - b.code)
    .map(([reason, exit]) => [String(exit.code), code(reason), sentence(exit.meaning)] as const)
}
