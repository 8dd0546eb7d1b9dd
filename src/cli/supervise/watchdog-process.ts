// Spawns watchdog processes. The first can be spawned early, so that it starts on another core while this process loads
// the rest of the CLI.
import { spawn } from 'node:child_process'
import type { ChildProcessByStdio } from 'node:child_process'
import { readFileSync } from 'node:fs'
import type { Readable, Writable } from 'node:stream'
import { packageFile } from '../../base/package-files.ts'
// This module must list the open file descriptors before the watchdog's pipes exist, or the command would inherit them.
import './inheritance.ts'
import { environmentWithoutKey, markVariable } from './process-tree.ts'

type Watchdog = ChildProcessByStdio<Writable, Readable, null>

/**
 * The text of the watchdog's program. Every command spawns a watchdog at its start, and all later ones run the same text,
 * whatever has been installed since.
 */
let program: string | null = null
/** The text is passed in the environment, because an argument would appear in process lists and audit logs. */
const launcher = "require('node:vm').compileFunction(process.env.WATCHDOG_PROGRAM)()"
/**
 * Keeps the watchdog small: it needs about 8 MB of private memory, and shares the Node.js binary's pages with `run`.
 * A V8 flag, such as a heap limit, would invalidate the code cache of Node.js and slow the start by a quarter.
 */
const flags = ['--v8-pool-size=1']

/** The watchdog that was spawned early, until it is taken. */
let early: Watchdog | null = null

/** Reports no failure, because `takeWatchdog` tries again. An unused watchdog ends with this process. */
export function spawnWatchdogEarly(): void {
  try {
    early = spawnWatchdog().on('error', () => {})
  } catch {
    return
  }
  process.once('exit', () => isRunning(early) && early.kill('SIGKILL'))
}

/** Returns the early watchdog if it is still running, or else a new one. */
export function takeWatchdog(): Watchdog {
  const taken = early
  early = null
  return isRunning(taken) ? taken : spawnWatchdog()
}

function isRunning(watchdog: Watchdog | null): watchdog is Watchdog {
  return watchdog?.pid !== undefined && watchdog.exitCode === null && watchdog.signalCode === null
}

function spawnWatchdog(): Watchdog {
  // Node.js parses the extra CA certificates at startup, and the watchdog needs none.
  const { NODE_OPTIONS: _ours, NODE_EXTRA_CA_CERTS: _unused, [markVariable]: _outer, ...env } = environmentWithoutKey()
  program ??= readFileSync(packageFile('build/bundled/cli/watchdog.js'), 'utf8')
  return spawn(process.execPath, [...flags, '--eval', launcher], {
    stdio: ['pipe', 'pipe', 'ignore'],
    detached: true,
    cwd: '/',
    env: { ...env, WATCHDOG_PROGRAM: program },
  })
}
