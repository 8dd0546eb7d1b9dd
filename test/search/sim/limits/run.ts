// Runs one seed of the search of the limits: whatever the API accepts must survive (S3, S7). Values at their limits pass through
// the service, the log, checkpoints, restarts, backups and a restore.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { isDeepStrictEqual } from 'node:util'
import { createKey } from '../../../../src/access/access-keys.ts'
import { assert } from '../../../../src/base/assert.ts'
import { findRun, isSettled } from '../../../../src/lockfsm/state/jobs.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { StateRebuilder, toRestorable } from '../../../../src/node/membership/restore.ts'
import type { Replica } from '../../../../src/node/replica.ts'
import { readBackup } from '../../../../src/storage/backup-reader.ts'
import type { Member } from '../../../../src/testing/member.ts'
import { precondition } from '../../../support/harness-error.ts'
import { checkLoadedState } from '../../../support/lockfsm/loaded-state.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import type { ApiRequest } from '../machines/api.ts'
import { randomBytesFrom, ServiceCluster } from '../service/cluster.ts'
import { checkNoInternalError } from '../service/request.ts'
import type { Request, Response } from '../service/request.ts'
import { ExtremeRequests } from './requests.ts'

const rounds = 3
const callsPerRound = 20

type Log = (line: string) => void

/** Rejects if a guarantee is violated. Returns the operations that have succeeded. */
export async function runLimitsSeed(seed: number, log: Log = () => {}): Promise<ReadonlySet<string>> {
  const random = createRandom(`limits ${seed}`)
  const requests = new ExtremeRequests(random.fork('requests'))
  const callers = requests.identities.map((name) => ({ name, ...createKey(randomBytesFrom(random)) }))
  const entries = callers.map(({ name, id, sha256 }) => [name, { administer: true, keys: [{ id, sha256 }] }])
  const file = random.chance(0.8) ? { identities: Object.fromEntries(entries) } : null
  await using cluster = await ServiceCluster.start({ nodes: 1, random, file })
  const node = new LimitsNode(cluster, () => (file === null ? null : random.pick(callers).key), log)
  if (file !== null) await node.call({ operation: 'replicateIdentities' })
  for (let round = 0; round < rounds; round++) {
    for (let count = 0; count < callsPerRound; count++) await node.call(requests.next(replicaOf(cluster).table))
    if (random.chance(0.3)) await node.transact(requests.nextTransaction())
    await cluster.time.advance(random.pick([0, 1500]))
    if (random.chance(0.7)) await node.checkpoint()
    await node.checkBackup()
    if (random.chance(0.5)) await node.restart()
  }
  await checkRestore(await node.checkBackup(), random)
  return node.succeeded
}

class LimitsNode {
  readonly succeeded = new Set<string>()
  readonly #cluster: ServiceCluster
  readonly #drawKey: () => string | null
  readonly #log: Log

  constructor(cluster: ServiceCluster, drawKey: () => string | null, log: Log) {
    this.#cluster = cluster
    this.#drawKey = drawKey
    this.#log = log
  }

  /** Many fields exclude each other, so a field that the node rejects is left out, and the request is sent again. */
  async call(request: ApiRequest): Promise<void> {
    const { table } = replicaOf(this.#cluster)
    const { nextSequence } = table
    const { code, body } = await this.#send({ ...request, key: this.#drawKey() })
    this.#log(
      `${request.operation} with ${Object.keys(request.body ?? {}).join()}: ${code} ${code === 'invalid_request' ? String(body['detail']) : ''}`,
    )
    if (code === 'ok') {
      this.succeeded.add(request.operation)
      checkStored(request, table, nextSequence)
    }
    const [field = ''] = String(body['field']).split('.')
    const { [field]: rejected, ...others } = request.body ?? {}
    if (code === 'invalid_request' && rejected !== undefined) await this.call({ ...request, body: others })
  }

  async transact(transaction: ReturnType<ExtremeRequests['nextTransaction']>): Promise<void> {
    const { code } = await this.#send({ transaction, key: this.#drawKey() })
    this.#log(`transaction: ${code}`)
    if (code === 'ok') this.succeeded.add('transaction')
  }

  async checkpoint(): Promise<void> {
    this.#log('checkpoint')
    const { schedule, checkpoints } = replicaOf(this.#cluster).compaction
    schedule.snapshotWanted()
    await this.#cluster.time.until(() => !schedule.isDue && !checkpoints.isBusy, 'a checkpoint is written')
  }

  async restart(): Promise<void> {
    this.#log('restart')
    const { appliedIndex } = replicaOf(this.#cluster)
    const start = this.#cluster.crash(memberOf(this.#cluster))
    start()
    await this.#cluster.members.ready()
    assert(replicaOf(this.#cluster).appliedIndex >= appliedIndex, 'S3: a restart has lost entries')
  }

  /** A backup is the checkpoint and the log as they are on disk, so it must give the lock table that is in memory. */
  async checkBackup(): Promise<StateRebuilder> {
    this.#log('backup')
    const { appliedIndex } = replicaOf(this.#cluster)
    const { code, body } = await this.#send({ operation: 'backup', key: this.#drawKey() })
    assert(body['content'] instanceof Readable, () => `a backup fails with ${code}`)
    // Virtual time stands still meanwhile, so the table does not change.
    const rebuilder = await rebuild(await buffer(body['content']))
    // An entry that became due during the call, such as an expiry, may be later than the backup's last one.
    if (replicaOf(this.#cluster).appliedIndex > appliedIndex) return this.checkBackup()
    const { table } = replicaOf(this.#cluster)
    const { state } = rebuilder
    assert(state !== null, 'S3: a backup is empty')
    checkLoadedState(table, state)
    const live = recordsOf(table)
    const stored = recordsOf(state)
    const differing = [...live, ...stored].filter((record) => !live.has(record) || !stored.has(record))
    assert(differing.length === 0, () => `S7: a backup and its node differ in these records:\n${differing.join('\n')}`)
    return rebuilder
  }

  /** A request that is queued stays open, so that checkpoints also have waiters. */
  async #send(request: Request): Promise<Response> {
    const cluster = this.#cluster
    const responded = new Promise<Response>((resolve) => {
      const onQueued = (): void => resolve({ code: 'waiting', body: {} })
      void cluster.call(memberOf(cluster), request, { onQueued }).then(resolve)
    })
    const response = await cluster.finish(responded)
    checkNoInternalError(response)
    return response
  }
}

/** A node applies what it has decoded from the log, so only the request reveals a text that the log's codec has changed. */
function checkStored({ operation, params, body }: ApiRequest, table: LockState, firstSequence: number): void {
  if (!['acquireLock', 'acquireLocks', 'openSession', 'pause'].includes(operation)) return
  const { lock, locks, owner, name, once, reason, requestId, metadata }: Record<string, unknown> = {
    ...params,
    ...body,
  }
  const created = [...toRecords(table)].filter((record) => !('sequence' in record) || record.sequence >= firstSequence)
  const stored = JSON.stringify(created)
  for (const text of [lock, locks, owner, name, once, reason, requestId, JSON.stringify(metadata)].flat()) {
    const escaped = JSON.stringify(text ?? '').slice(1, -1)
    assert(stored.includes(escaped), () => `S3: ${operation} has accepted a text that is not stored: ${escaped}`)
  }
}

/** The records as JSON with sorted fields, because a decoded record has its fields in another order. */
function recordsOf(table: LockState): ReadonlySet<string> {
  const sortFields = (_: string, value: unknown): unknown =>
    value?.constructor === Object
      ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
      : value
  return new Set([...toRecords(table)].map((record) => JSON.stringify(record, sortFields)))
}

async function rebuild(backup: Buffer): Promise<StateRebuilder> {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-limits-'))
  try {
    const path = join(directory, 'backup')
    writeFileSync(path, backup)
    const rebuilder = new StateRebuilder(defaultLimits)
    for await (const part of readBackup(path)) rebuilder.take(part)
    return rebuilder
  } finally {
    rmSync(directory, { recursive: true })
  }
}

async function checkRestore(backup: StateRebuilder, random: Random): Promise<void> {
  const policy = { keepsRuns: true, quarantine: 'auto' } as const
  const restored = toRestorable({ path: 'the backup', sha256: 'f'.repeat(64), policy }, backup)
  await using cluster = await ServiceCluster.start({ nodes: 1, random, file: null, restored })
  const { table } = replicaOf(cluster)
  const { state } = backup
  precondition(state !== null, 'the backup was read')
  assert(table.identities?.document === state.identities?.document, 'a restore has changed the identities')
  for (const run of [...state.jobs.byName.values()].flatMap(({ runsByName }) =>
    [...runsByName.values()].filter(isSettled),
  )) {
    const found = { ...findRun(table, run.lock, run.name), sequence: run.sequence, retryAt: run.retryAt }
    assert(isDeepStrictEqual(found, run), () => `H51: a restore has changed run ${run.name}`)
  }
  assert(isDeepStrictEqual(lastingPauses(table), lastingPauses(state)), 'a restore has changed the pauses')
}

/** The shortest pauses end during the restore, and the times of the others belong to their own cluster. */
function lastingPauses({ pauses, time }: LockState): readonly object[] {
  return pauses
    .filter(({ until }) => until === null || until > time + 60_000)
    .map((pause) => ({ ...pause, until: null }))
}

function memberOf({ members }: ServiceCluster): Member {
  const [member] = members.all
  precondition(member !== undefined, 'the cluster has a member')
  return member
}

function replicaOf(cluster: ServiceCluster): Replica {
  const replica = memberOf(cluster).node?.replica ?? null
  precondition(replica !== null, 'the node runs')
  return replica
}
