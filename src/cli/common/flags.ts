// Flags shared by many commands, and parsers for flag values. Invalid values are reported before any request is sent.
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { isHoldfastError, parseEndpointList } from '../../client/internal.ts'
import { parseDuration } from '../output/durations.ts'

/** The endpoints of a local cluster (cluster.sh). */
const localEndpoints = 'http://127.0.0.1:7101,http://127.0.0.1:7102,http://127.0.0.1:7103'

export interface ConnectionFlags {
  readonly endpoints: readonly string[]
  /** In milliseconds. */
  readonly timeout: number
  readonly json: boolean
}

/** Adds `--endpoints`, `--timeout` and `--json`, which every command that contacts the cluster has. */
export function withConnection(command: Command): Command {
  const endpoints = new Option(
    '--endpoints <list>',
    'addresses of the nodes, separated by commas; with all of them, any one may be down',
  )
  // Treat an empty variable as unset, because docker compose passes unset variables as empty strings.
  if (process.env['HOLDFAST_ENDPOINTS']?.trim() !== '') endpoints.env('HOLDFAST_ENDPOINTS')
  return command
    .addOption(endpoints.default(parseEndpoints(localEndpoints), localEndpoints).argParser(parseEndpoints))
    .addOption(
      new Option('--timeout <duration>', 'how long a call may take, including retries, on top of --wait')
        .default(10_000, '10s')
        .argParser(duration({ minMs: 1 })),
    )
    .option('--json', 'prints results and errors as JSON', false)
}

/** Prints examples at the top of the command's help, because most readers look for them first. */
export function withExamples(command: Command, ...examples: readonly string[]): Command {
  return command.addHelpText('before', `${examples.map((example) => `  ${example}`).join('\n')}\n`)
}

export function ttlOption(): Option {
  return new Option('--ttl <duration>', 'how long the lock lasts after its last renewal')
    .default(30_000, '30s')
    .argParser(duration({ minMs: 1000, maxMs: 86_400_000 }))
}

export function ownerOption(): Option {
  return new Option(
    '--owner <text>',
    'name of the holder that others see (default: host name and process id)',
  ).argParser(plainText)
}

/** Parses a text value. Rejects `--`, which `--owner $NAME -- ls` would pass as the value if NAME is unset. */
export function plainText(text: string): string {
  if (text === '--') throw new InvalidArgumentError('Its value is missing.')
  return text
}

export function everyOption(description = 'how often to ask the cluster'): Option {
  return new Option('--every <duration>', description).default(1000, '1s').argParser(duration({ minMs: 100 }))
}

/** Returns a flag parser that converts a duration within the range to milliseconds. */
export function duration(range: { readonly minMs?: number; readonly maxMs?: number }): (text: string) => number {
  const { minMs = 0, maxMs = Number.MAX_SAFE_INTEGER } = range
  return (text) => {
    const ms = parseDuration(text)
    if (ms === null) throw new InvalidArgumentError('Durations look like 500ms, 3s, 2m or 1h.')
    if (ms < minMs) throw new InvalidArgumentError(`At least ${minMs}ms.`)
    if (ms > maxMs) throw new InvalidArgumentError(`At most ${Math.floor(maxMs / 1000)}s.`)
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
        `A whole number from ${range.min}${range.max === undefined ? '' : ` to ${range.max}`}.`,
      )
    return value
  }
}

function parseEndpoints(text: string): readonly string[] {
  try {
    return parseEndpointList(text)
  } catch (error) {
    if (!isHoldfastError(error)) throw error
    throw new InvalidArgumentError(error.message.replace(/^endpoints: (.)/, (_, first: string) => first.toUpperCase()))
  }
}

export function limitOption(): Option {
  return new Option('--limit <count>', 'how many to list at most').default(1000).argParser(count({ min: 1 }))
}

export function graceOption(): Option {
  return new Option(
    '--grace <duration>',
    'time from SIGTERM to SIGKILL when the lock cannot be kept (default: 5s, or a third of --ttl if that is less)',
  ).argParser(duration({ minMs: 0 }))
}

export function pollOption(): Option {
  return everyOption('how often to ask nodes of 0.1.0, which send no events')
}
