// Starts the main process of a command, and reports how it ended.
import { spawn } from 'node:child_process'
import type { SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'

/** A process has either an exit code, or the number of the signal that ended it. */
export type Exit = { readonly code: number; readonly signal: null } | { readonly code: null; readonly signal: number }

export interface SpawnRequest {
  readonly name: string
  readonly args: readonly string[]
  readonly options: Pick<SpawnOptions, 'stdio' | 'detached' | 'env'>
}

export type Spawned =
  | { readonly pid: number; readonly onExit: (listener: (exit: Exit) => void) => void }
  | { readonly pid: null; readonly error: Promise<unknown> }

/** It returns synchronously, so that no signal handler runs before the pid is known. */
export type Spawner = (request: SpawnRequest) => Spawned

/** Reports a process that a real-time signal has ended with the exit code 0, as Node.js does (see spawn-thread.ts). */
export function spawnDirectly({ name, args, options }: SpawnRequest): Spawned {
  const child = spawn(name, args, options)
  if (child.pid === undefined) return { pid: null, error: once(child, 'error').then(([error]: unknown[]) => error) }
  return { pid: child.pid, onExit: (listener) => child.once('exit', (code, signal) => listener(exitOf(code, signal))) }
}

/** Converts the arguments of a child process's `exit` event. */
export function exitOf(code: number | null, signal: NodeJS.Signals | null): Exit {
  return signal === null ? { code: code ?? 1, signal } : { code: null, signal: constants.signals[signal] }
}
