// Holds that end against the holder's will: the flags that bound them, and `break`.
import { Option } from 'commander'
import type { Command } from 'commander'
import { isHoldfastError } from '../client/shared/errors.ts'
import { lockDelayMaxMs } from '../client/shared/holding.ts'
import type { Broken, HoldingOptions } from '../client/shared/holding.ts'
import { ttlMaxMs, ttlMinMs } from '../client/shared/options.ts'
import { openStore } from './connection.ts'
import { durationText } from './durations.ts'
import { Failure } from './failures.ts'
import { count, duration, plainText, withConnection, withExamples } from './flags.ts'
import type { ConnectionFlags } from './flags.ts'
import { Output } from './output.ts'
import { printable } from './table.ts'

export interface HoldingFlags {
  readonly maxHold?: number
  readonly lockDelay?: number
}

interface BreakFlags extends ConnectionFlags {
  readonly reason?: string
  readonly token?: number
}

export function holdingOptions(): readonly Option[] {
  return [
    new Option('--max-hold <duration>', 'loses the lock after this long, however often it is renewed').argParser(
      duration({ minMs: ttlMinMs, maxMs: ttlMaxMs }),
    ),
    new Option('--lock-delay <duration>', 'if the lock ends without a release, nobody gets it for this long').argParser(
      duration({ maxMs: lockDelayMaxMs }),
    ),
  ]
}

export function holdingOf({ maxHold, lockDelay }: HoldingFlags): HoldingOptions {
  return { maxHoldMs: maxHold, lockDelayMs: lockDelay }
}

export function addBreak(program: Command): void {
  const command = withExamples(program.command('break'), "holdfast break deploy --token 41 --reason 'build-7 hangs'")
    .summary('takes a lock away from its holders')
    .description(
      'Ends the hold, and the next in line gets the lock. The holder learns of it and of the reason at its next renewal, a third of its TTL later at most; until then two may work, unless it has asked for a lock delay. Breaking a lock that rests ends the rest.',
    )
    .argument('<name>', 'name of the lock')
    .option('--reason <text>', 'for the holder, and for those who watch', plainText)
    .option(
      '--token <token>',
      'only this holder, as `holdfast show` prints it, and none that has come since',
      count({ min: 1 }),
    )
  withConnection(command).action(async (lock: string, flags: BreakFlags) => {
    await using store = openStore(flags)
    const { reason, token } = flags
    const broken = await store.operations.endings.break(lock, { reason, token }).catch(explain)
    new Output(flags).result({ lock, ...broken }, () => brokenLines(lock, broken).map((line) => printable(line)))
  })
}

/** The usual advice for these errors is meant for holders. */
function explain(cause: unknown): never {
  const code = isHoldfastError(cause) ? cause.code : null
  const look = '`holdfast show NAME` shows who holds it now'
  if (code === 'token_stale')
    throw new Failure('refused', `that token does not hold the lock. Nothing was done; ${look}`, { cause })
  if (code === 'outcome_unknown')
    throw new Failure(code, `the lock may have been broken, and a second time would hit the next holder. ${look}`, {
      cause,
    })
  throw cause
}

function brokenLines(lock: string, { ended, holders }: Broken): readonly string[] {
  if (ended === 0) return [`nobody held ${lock}`]
  const lines = holders.map(({ mode, owner, session, token, heldMs }) =>
    mode === 'resting'
      ? `ended the rest of ${lock}`
      : `took ${lock} from ${owner ?? session ?? 'somebody'} (token ${token}, held for ${durationText(heldMs)})`,
  )
  return ended > holders.length ? [...lines, `and ${ended - holders.length} more`] : lines
}
