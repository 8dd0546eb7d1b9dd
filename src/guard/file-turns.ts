// Makes updates of one file that have the same token take turns, so that none overwrites another. Fencing does not depend
// on this, and a call never waits for another token, so a stalled former holder cannot block its successor.
//
// A process that sees no other turn creates a file `turn-TOKEN-RANDOM-PROCESS` in the fence directory, and lists the
// directory again. Of two processes, the later one to list sees the other's file. It then removes its own, and starts over
// after a random delay. That also holds on NFS, where a listing that follows the client's own change is not cached.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { staleToken } from './errors.ts'
import { listEntries } from './fence-directory.ts'
import { newAttemptName, newTurnName } from './fence-entries.ts'
import type { Turn } from './fence-entries.ts'
import type { LocatedFile } from './fenced-file.ts'
import { changeDirectory, messageOf } from './nfs-call.ts'
import { hasExited } from './process-identity.ts'

export interface TurnOptions {
  readonly signal: AbortSignal
  /** Called with the other turns before each delay. It may throw to end the wait. */
  readonly onWait: (others: readonly Turn[]) => void
}

const firstDelayMs = 20
const delayMaxMs = 500

/** Runs `body` with the name of its turn, once no other call with this token has one. Throws `token_stale`. */
export async function inTurn<Result>(
  file: LocatedFile,
  options: TurnOptions,
  body: (turn: string) => Promise<Result>,
): Promise<Result> {
  for (let delayMs = firstDelayMs; ; delayMs = Math.min(2 * delayMs, delayMaxMs)) {
    await waitUntilFree(file, options)
    const name = newTurnName(file.token)
    const path = join(file.fence, name)
    try {
      // An NFS client that has repeated its request may not know of the change, and would use its cached listing.
      const hasChanged = await file.fileSystem.touch(path)
      const turns = await listLiveTurns(file)
      if (hasChanged && turns.every((turn) => turn.name === name)) return await body(name)
    } finally {
      await file.fileSystem
        .remove(path)
        .catch((error: unknown) => file.warn(`cannot remove ${path} (${messageOf(error)})`))
    }
    await sleep(Math.random() * delayMs)
  }
}

/** A waiting process creates no turn, because many of them would keep each other out. */
async function waitUntilFree(file: LocatedFile, { signal, onWait }: TurnOptions): Promise<void> {
  const { fileSystem, fence, token } = file
  for (let delayMs = firstDelayMs; ; delayMs = Math.min(2 * delayMs, delayMaxMs)) {
    signal.throwIfAborted()
    const turns = await listLiveTurns(file)
    if (turns.length === 0) return
    onWait(turns)
    await sleep(Math.random() * delayMs)
    if (file.usesNfs) await changeDirectory(fileSystem, () => join(fence, newAttemptName({ token, pins: null })))
  }
}

/** The write that follows removes the turns of lower tokens and of exited processes. */
async function listLiveTurns(file: LocatedFile): Promise<Turn[]> {
  const { name, token } = file
  const { highest, turns } = await listEntries(file)
  if (highest !== null && highest > token) throw staleToken({ resource: name, token, highest })
  return turns.filter((turn) => turn.token === token && !hasExited(turn.process))
}
