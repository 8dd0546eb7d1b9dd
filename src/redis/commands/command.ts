// The parts that all command tables share: the lookup by name, the check of the argument count, and common errors.
import { manualPage } from '../protocol/limits.ts'
import { ErrorReply, quote } from '../protocol/reply.ts'
import type { Words } from '../protocol/request-reader.ts'

export interface Command {
  /** The minimum and maximum number of arguments. */
  readonly arity: readonly [min: number, max: number]
}

/** Commands by their names in lower case. */
export type Commands<C extends Command> = ReadonlyMap<string, C>

export function commands<C extends Command>(byName: Readonly<Record<string, C>>): Commands<C> {
  return new Map(Object.entries(byName))
}

/** Returns undefined if the table has no such command. Throws an ErrorReply for a wrong number of arguments. */
export function find<C extends Command>(table: Commands<C>, words: Words): C | undefined {
  const name = words[0].toLowerCase()
  const command = table.get(name)
  if (command === undefined) return undefined
  const [min, max] = command.arity
  if (words.length - 1 < min || words.length - 1 > max) throw wrongArity(name)
  return command
}

export function wrongArity(name: string): ErrorReply {
  return new ErrorReply(`ERR wrong number of arguments for '${name}' command`)
}

/** Clients recognize an unsupported command by the beginning of this text. */
export function unknownCommand(name: string, where: string): ErrorReply {
  return new ErrorReply(`ERR unknown command ${quote(name)}: Holdfast does not support it ${where}. See ${manualPage}`)
}

export function unknownSubcommand(command: string, name: string): ErrorReply {
  return new ErrorReply(`ERR unknown subcommand ${quote(name)} of ${command}. See ${manualPage}`)
}

export function syntaxError(): ErrorReply {
  return new ErrorReply('ERR syntax error')
}

/** Parses a 64-bit integer. The result is exact only within the safe range. */
export function integer(word: string): number {
  if (!/^(?:0|-?[1-9]\d{0,18})$/.test(word) || Math.abs(Number(word)) > 2 ** 63)
    throw new ErrorReply('ERR value is not an integer or out of range')
  return Number(word)
}
