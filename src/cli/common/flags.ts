// Flags shared by many commands, and parsers for flag values. Invalid values are reported before any request is sent.
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { parseDuration } from '../../base/durations.ts'
import { securitySettingsOf } from '../../client/settings/default-scheme.ts'
import { parseEndpointList } from '../../client/settings/endpoint-list.ts'
import { isHoldfastError } from '../../client/types/errors.ts'
import { Failure } from './failures.ts'
import { findLocalEndpoints } from './local-endpoints.ts'

export interface ConnectionFlags {
  readonly endpoints: readonly string[]
  /** In milliseconds. */
  readonly timeout: number
  readonly json: boolean
  /** The lines are parsed when a connection opens, because commander would print an invalid one with its secret. */
  readonly header?: readonly string[]
}

/** Adds `--endpoints`, `--header`, `--timeout` and `--json`, which every command that contacts the cluster has. */
export function withConnection(command: Command): Command {
  const endpoints = new Option('--endpoints <list>', 'comma-separated node URLs; list every node to allow failover')
  // Treat an empty variable as unset, because docker compose passes unset variables as empty strings.
  if (process.env['HOLDFAST_ENDPOINTS']?.trim() !== '') endpoints.env('HOLDFAST_ENDPOINTS')
  let endpointsText = ''
  const parse = (text: string): readonly string[] => {
    endpointsText = text
    return parseEndpoints(text)
  }
  return command
    .addOption(endpoints.default([], 'ports 7101 to 7103 of 127.0.0.1, or 7100 if only that is open').argParser(parse))
    .hook('preAction', async () => {
      if (command.getOptionValueSource('endpoints') === 'default')
        command.setOptionValueWithSource('endpoints', await findLocalEndpoints(), 'default')
      // `--header` can follow `--endpoints`, so the first parse did not know of it.
      else if (command.getOptionValue('header') !== undefined)
        parseEndpointList(endpointsText, { ...securitySettingsOf({}), secret: 'the extra headers' })
    })
    .addOption(
      new Option(
        '--timeout <duration>',
        'time limit for a request, including retries but not time spent waiting for a lock',
      )
        .default(10_000, '10s')
        .argParser(duration({ minMs: 1 })),
    )
    .option(
      '--header <line>',
      "extra HTTP header for a gateway, as 'Name: value'; repeatable. Put secrets in HOLDFAST_HEADERS or HOLDFAST_HEADERS_FILE instead",
      (line: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), line],
    )
    .option('--json', 'print results and errors as JSON', false)
}

/** Fails if the command line has one of these flags, which would be ignored. `when` completes "has no effect". */
export function rejectFlags(command: Command, flags: readonly string[], when: string): void {
  for (const option of command.options)
    if (flags.includes(option.long ?? '') && command.getOptionValueSource(option.attributeName()) === 'cli')
      throw new Failure('usage', `${option.long} has no effect ${when}. Nothing was done`)
}

/** Prints examples at the top of the command's help, because most readers look for them first. */
export function withExamples(command: Command, ...examples: readonly string[]): Command {
  return command.addHelpText('before', examplesText(examples))
}

export function examplesText(examples: readonly string[]): string {
  return `Examples:\n${examples.map((example) => `  ${example}\n`).join('')}`
}

export function ttlOption(): Option {
  return new Option('--ttl <duration>', 'how long the lock lasts after its last renewal')
    .default(30_000, '30s')
    .argParser(duration({ minMs: 1000, maxMs: 86_400_000 }))
}

export function ownerOption(): Option {
  return new Option(
    '--owner <text>',
    'holder name shown to other clients (default: host name and process ID)',
  ).argParser(plainText)
}

/** For commands that take a token. A cluster that has replaced the issuer may have given it to another holder. */
export function clusterOption(): Option {
  return new Option(
    '--cluster <id>',
    'fail unless the endpoints belong to this cluster, as printed by `holdfast acquire --json`',
  ).argParser((text) => {
    if (!/^[0-9a-f]{32}$/.test(text)) throw new InvalidArgumentError('Expected a cluster ID of 32 hexadecimal digits.')
    return text
  })
}

/** Parses a text value. Rejects `--`, which `--owner $NAME -- ls` would pass as the value if NAME is unset. */
export function plainText(text: string): string {
  if (text === '--') throw new InvalidArgumentError('The value is missing.')
  return text
}

export function intervalOption(description: string): Option {
  return new Option('--interval <duration>', description).default(1000, '1s').argParser(duration({ minMs: 100 }))
}

/** Returns a flag parser that converts a duration within the range to milliseconds. */
export function duration(range: { readonly minMs?: number; readonly maxMs?: number }): (text: string) => number {
  const { minMs = 0, maxMs = Number.MAX_SAFE_INTEGER } = range
  return (text) => {
    const ms = parseDuration(text)
    if (ms === null) throw new InvalidArgumentError('Expected a duration such as 500ms, 3s, 2m or 1h.')
    if (ms < minMs) throw new InvalidArgumentError(`The minimum is ${minMs}ms.`)
    if (ms > maxMs) throw new InvalidArgumentError(`The maximum is ${Math.floor(maxMs / 1000)}s.`)
    return ms
  }
}

/** Parses a duration, or `forever` as Infinity. */
export function durationOrForever(text: string): number {
  return text === 'forever' ? Infinity : duration({})(text)
}

export function count(range: { readonly min: number; readonly max?: number }): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (!/^\d+$/.test(text) || value < range.min || value > (range.max ?? Number.MAX_SAFE_INTEGER))
      throw new InvalidArgumentError(
        `Expected an integer ${range.max === undefined ? `of at least ${range.min}` : `from ${range.min} to ${range.max}`}.`,
      )
    return value
  }
}

function parseEndpoints(text: string): readonly string[] {
  try {
    return parseEndpointList(text, securitySettingsOf({}))
  } catch (error) {
    if (!isHoldfastError(error)) throw error
    throw new InvalidArgumentError(error.message.replace(/^endpoints: (.)/, (_, first: string) => first.toUpperCase()))
  }
}

export function limitOption(): Option {
  return new Option('--limit <count>', 'maximum number of results').default(1000).argParser(count({ min: 1 }))
}

export function graceOption(): Option {
  return new Option(
    '--grace <duration>',
    'time between SIGTERM and SIGKILL whenever holdfast stops a command or its leftover processes; at most half of --ttl (default: 5s, or a third of --ttl if that is less)',
  ).argParser(duration({ minMs: 0 }))
}

export function lingerOption({ isService }: { readonly isService: boolean }): Option {
  const byDefault = isService ? 'forever, or 0 if the command fails' : 'forever'
  return new Option(
    '--linger <duration>',
    `how long leftover processes keep the lock after the command exits; they are then stopped, and the command's exit code stands (default: ${byDefault})`,
  ).argParser(durationOrForever)
}

export function forwardReloadOption(): Option {
  return new Option(
    '--forward-reload',
    'if the command handles SIGHUP, SIGUSR1 or SIGUSR2, also send that signal to its descendants that handle it',
  ).default(false)
}
