// Decides how a node exits after its data was deleted while it ran, and keeps a restart from bootstrapping a second
// cluster. Everything here is synchronous, so the node neither acknowledges nor sends anything meanwhile.
import { existsSync, mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Failure } from '../node/host/host.ts'
import type { Config } from './config.ts'

type NodeConfig = Pick<Config, 'dataDirectory' | 'join' | 'noBootstrap'>

/** A deletion counts as finished when it has removed no file for this long. */
const quietMs = 500

export function handleDeletion(config: NodeConfig, database: 'log' | 'state', finding: string): Failure {
  const directory = config.dataDirectory
  // A recursive deletion may begin with the state, and would also remove what `preventBootstrap` leaves.
  waitUntilQuiet(directory)
  const message = `${finding} while the node was running`
  if (database === 'state' && ['founding', 'log/CURRENT'].every((name) => existsSync(join(directory, name)))) {
    const advice =
      'Start the node again: it rebuilds the state from its log or from another member. If neither has the state, ' +
      'restore a backup.'
    return { code: 'write_failed', message, advice }
  }
  if (config.join.length === 0 && !config.noBootstrap) preventBootstrap(directory)
  const advice =
    `If the data was only moved, put it back in place of ${directory}. Otherwise this node has lost acknowledged ` +
    'writes. If a quorum of other members has its data, start this node with an empty directory and --join, and it ' +
    'logs how to replace the member. If not, recover from quorum loss: a new cluster would issue fencing token 1 again.'
  return { code: 'damaged', message, advice }
}

/** A read or a background write can fail on the missing directory before the node has noticed that it is gone. */
export function explainDiskFailure(config: NodeConfig, failure: Failure): Failure {
  const log = join(config.dataDirectory, 'log')
  const isDeleted = (failure.code === 'write_failed' || failure.code === 'damaged') && isMissing(log)
  return isDeleted ? handleDeletion(config, 'log', `${log} was deleted or moved`) : failure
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
 * Kubernetes and Docker restart a node after any exit code. An empty `log` directory makes that start fail as damaged,
 * whereas a missing one is a new node. A deleted parent of the data directory is not created again.
 */
function preventBootstrap(directory: string): void {
  for (const path of [directory, join(directory, 'log')]) {
    try {
      mkdirSync(path)
    } catch {
      // The directory exists, or only the exit code and its advice remain.
    }
  }
}

function waitUntilQuiet(directory: string): void {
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
