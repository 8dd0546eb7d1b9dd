// Decides how a node exits after its data was deleted while it ran, and keeps a restart from bootstrapping a second
// cluster.
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { asError } from '../base/assert.ts'
import type { Failure } from '../node/host/host.ts'
import { DamagedError } from '../storage/log-store.ts'
import type { Config } from './config.ts'

type NodeConfig = Pick<Config, 'id' | 'dataDirectory' | 'join' | 'noBootstrap' | 'isDisposable'>

export interface Deletion {
  readonly database: 'log' | 'state'
  /** Says what is gone. */
  readonly finding: string
}

/** A deletion counts as finished when it has removed no file for this long. */
const quietMs = 500
/** The only file in a `log` directory that a node has left in place of its deleted data. */
const markerFile = 'DELETED'
const lostWritesAdvice =
  'Otherwise this node has lost acknowledged writes. If a quorum of other members has its data, start this node with ' +
  'an empty directory and --join, and it logs how to replace the member. If not, recover from quorum loss: a new ' +
  'cluster would grant locks that are still held.'

/**
 * Call `waitUntilQuiet` first. A node that was asked to stop leaves no marker, because scripts reset a node by stopping it
 * and deleting its data.
 */
export function handleDeletion(
  config: NodeConfig,
  { database, finding }: Deletion,
  { isStopping }: { readonly isStopping: boolean },
): Failure {
  const directory = config.dataDirectory
  const message = `${finding} while the node was running`
  if (database === 'state' && ['founding', 'log/CURRENT'].every((name) => existsSync(join(directory, name)))) {
    const advice =
      'Start the node again: it rebuilds the state from its log or from another member. If neither has the state, ' +
      'restore a backup.'
    return { code: 'write_failed', message, advice }
  }
  if (config.isDisposable) {
    const advice = `Once ${directory} is gone, the next start creates a new cluster.`
    return { code: 'damaged', message, advice }
  }
  const wouldBootstrap = config.join.length === 0 && !config.noBootstrap
  const advice = `If the data was only moved, put it back in place of ${directory}. ${lostWritesAdvice}`
  return { code: 'damaged', message, advice: wouldBootstrap && !isStopping ? advice + leaveMarker(config) : advice }
}

/** A read or a background write can fail on the missing directory before the node has noticed that it is gone. */
export function deletionBehind({ dataDirectory }: NodeConfig, { code }: Failure): Deletion | null {
  const log = join(dataDirectory, 'log')
  const isDeleted = (code === 'write_failed' || code === 'damaged') && isMissing(log)
  return isDeleted ? { database: 'log', finding: `${log} was deleted or moved` } : null
}

/** Throws DamagedError if the log directory has only a marker. One beside data that was put back has no effect. */
export function rejectMarker({ dataDirectory }: NodeConfig): void {
  const log = join(dataDirectory, 'log')
  const marker = join(log, markerFile)
  if (!existsSync(marker) || readdirSync(log).length > 1) return
  throw new DamagedError({
    finding: `found the marker ${marker}: ${readFileSync(marker, 'utf8').trim()}`,
    advice:
      `To start over on purpose, delete ${dataDirectory} again and start the node. If the data was only moved, put it ` +
      `back in place of that directory. ${lostWritesAdvice}`,
  })
}

/** Unlike `existsSync`, this does not take a failing disk for a missing directory. */
function isMissing(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) === undefined
  } catch {
    return false
  }
}

/**
 * Kubernetes and Docker restart a node after any exit code. A `log` directory without a database makes that start fail
 * in every release, whereas a missing one is a new node. Returns a sentence for the advice if that fails.
 */
function leaveMarker({ id, dataDirectory }: NodeConfig): string {
  const log = join(dataDirectory, 'log')
  const text =
    `node ${id} stopped at ${new Date().toISOString()} because its data was deleted while it was running, and left ` +
    'this marker so that a restart does not bootstrap a new cluster\n'
  try {
    mkdirSync(log, { recursive: true })
    if (readdirSync(log).length === 0) writeFileSync(join(log, markerFile), text)
    return ''
  } catch (error) {
    return ` No marker could be left (${asError(error).message}), so a restart may bootstrap a new cluster.`
  }
}

/** A recursive deletion may begin with the state, and would also remove the marker. */
export function waitUntilQuiet(directory: string): void {
  for (let before = Infinity, now = countFiles(directory); now < before; before = now, now = countFiles(directory))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, quietMs)
}

function countFiles(directory: string): number {
  let count = 0
  for (const name of ['.', 'log', 'state']) {
    try {
      count += 1 + readdirSync(join(directory, name)).length
    } catch {
      // A deleted directory has no files.
    }
  }
  return count
}
