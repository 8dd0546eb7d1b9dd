// Three real nodes on virtual time, each with a service that a test calls as the Redis front end would.
import type { Test } from 'tap'
import { noCredential } from '../../../src/access/access.ts'
import { assert } from '../../../src/base/assert.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import type { UnstampedCommand } from '../../../src/node/commands/submission.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import type { Caller } from '../../../src/service/auth/authorizer.ts'
import { ProblemError } from '../../../src/service/core/rejections.ts'
import { KeyService } from '../../../src/service/redis/key-service.ts'
import type { KeyServiceOptions } from '../../../src/service/redis/key-service.ts'
import type {
  Keys,
  TransactionOptions,
  TransactionResult,
  WatchResult,
} from '../../../src/service/redis/key-transaction.ts'
import type { Operation } from '../../../src/service/operations/operation.ts'
import { Service } from '../../../src/service/service.ts'
import type { ServiceOptions } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { Keyring } from '../../../src/testing/keyring.ts'
import type { Member } from '../../../src/testing/member.ts'
import { Members } from '../../../src/testing/members.ts'
import { Partitions } from '../../../src/testing/memory-network.ts'
import { createSeededRandom } from '../../../src/testing/random.ts'
import type { TestIdentity } from '../../../src/testing/test-identity.ts'
import { VirtualTime } from '../../../src/testing/virtual-time.ts'

interface Options extends KeyServiceOptions, Pick<ServiceOptions, 'failsClosed'> {
  readonly identities?: Readonly<Record<string, TestIdentity>>
}

type CallOptions = Partial<TransactionOptions> & { readonly as?: string }

export async function startKeyCluster(t: Test, { identities, ...options }: Options = {}) {
  const time = new VirtualTime()
  const partitions = new Partitions<NodeId>()
  const keyring = identities && new Keyring(identities, () => time.now())
  const members = await Members.bootstrap({
    ...{ nodes: 3, raft: defaultRaftOptions, time, chance: createSeededRandom(1), wallClock: () => time.now() },
    isCut: (a, b) => partitions.isCut(a, b),
    depsOf: () => ({ servesRedis: true }),
  })
  const audited: object[] = []
  const nodes = members.all
    .toSorted((a, b) => Number(b === members.leader) - Number(a === members.leader))
    .map((member) => serve(member))
  const [leader, follower, other] = nodes
  assert(leader !== undefined && follower !== undefined && other !== undefined, 'there are three nodes')
  const isConfirmed = () => nodes.every(({ service }) => service.authorizer.identities?.isConfirmed !== false)
  await time.until(isConfirmed, 'the nodes have confirmed their identities')
  t.teardown(async () => {
    for (const { service } of nodes) service.close()
    await members.remove()
    time.end()
  })

  /** Advances time until the call has its result. */
  async function until<T>(call: Promise<T>): Promise<T> {
    let isSettled = false
    void call.then(() => (isSettled = true))
    await time.until(() => isSettled, 'the call has a result', 60_000)
    return call
  }

  function serve({ id, node }: Member) {
    const replica = node?.replica
    assert(node !== null && replica !== null && replica !== undefined, 'the member runs')
    const service = new Service(node, {
      ...options,
      log: createLog(id, 'silent'),
      access: keyring?.access,
      // While this clock stands still, the service needs no read or command of its own for the identities.
      wallClock: () => 0,
      audit: (line) => void audited.push(JSON.parse(line)),
    })
    const keyService = new KeyService(service, options)
    service.authorizer.identities?.confirm()
    const commands: UnstampedCommand[] = []
    const counts = { reads: 0 }
    const call = replica.call.bind(replica)
    const read = replica.read.bind(replica)
    replica.call = (request) => (commands.push(request.command), call(request))
    replica.read = (request) => (counts.reads++, read(request))

    const callerOf = (identity: string | undefined): Caller => {
      let caller: Caller = { credential: noCredential, address: null }
      if (identity !== undefined)
        service.authorizer.identify(`Bearer ${keyring?.keyOf(identity)}`, null, (known) => (caller = known))
      return caller
    }
    const begin = <T>(body: (keys: Keys) => T, { as, ...given }: CallOptions = {}) => {
      let cancel = () => {}
      const result = new Promise<TransactionResult<T>>((resolve) => {
        cancel = keyService.transact(callerOf(as), { owner: 'test', ...given }, body, resolve)
      })
      return { result: result.then(plain), cancel }
    }
    return {
      ...{ service, keyService, replica, commands, counts, begin },
      /** Resolves to the body's value, to the problem of a rejection, or else to the whole result. */
      transact: <T>(body: (keys: Keys) => T, given?: CallOptions) => until(begin(body, given).result),
      watch: async (names: readonly string[]) => {
        const result = await until(
          new Promise<WatchResult>((done) => keyService.watchKeys(callerOf(undefined), names, done)),
        )
        assert(result.kind === 'done', 'the keys can be watched')
        return result.value
      },
      /** Calls an operation of the native API, and resolves to its body or problem. */
      native: (operation: Operation, lock: string, body?: object, as?: string) =>
        new Promise<Readonly<Record<string, unknown>>>((resolve, reject) =>
          service.run(
            operation,
            callerOf(as),
            { params: { lock }, query: {}, body },
            {
              ...{ isOpen: true, hasFailed: false, whenGone: () => {}, queued: () => {}, fail: reject },
              respond: (result) => resolve('problem' in result ? { ...result.problem } : Object(result.body)),
              openStream: () => {
                throw new Error('no stream is expected')
              },
            },
          ),
        ),
      /** Cuts the node off from the others. Returns a function that heals the partition. */
      isolate: () => {
        const heal = partitions.cut([id])
        return () => {
          heal()
          members.network.flush()
        }
      },
    }
  }

  return { time, leader, follower, other, keyring, audited, until }
}

function plain<T>(result: TransactionResult<T>): unknown {
  if (result.kind === 'done') return result.value
  return result.kind === 'failed' && result.error instanceof ProblemError ? result.error.problem : result
}

/** `SET name value NX`. */
export const acquire =
  (name: string, value: string, ttlMs = 60_000) =>
  (keys: Keys) => {
    if (keys.get(name) !== undefined) return false
    keys.set(name, value, ttlMs)
    return true
  }

/** The usual release script. */
export const release = (name: string, value: string) => (keys: Keys) =>
  keys.get(name)?.value === value && keys.delete(name)

export const valueOf = (name: string) => (keys: Keys) => keys.get(name)?.value ?? null
