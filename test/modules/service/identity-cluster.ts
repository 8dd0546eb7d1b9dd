// Three real nodes on virtual time, each with its own access file and a service that a test calls directly.
import type { Test } from 'tap'
import type { AccessFile, IdentityEntry } from '../../../src/access/access-file.ts'
import { createKey } from '../../../src/access/access-keys.ts'
import { Access } from '../../../src/access/access.ts'
import type { AccessMode } from '../../../src/access/flags.ts'
import { assert } from '../../../src/base/assert.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import type { Restorable } from '../../../src/node/membership/restore.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import type { AuditEvent } from '../../../src/service/auth/audit.ts'
import type { Input } from '../../../src/service/core/responder.ts'
import * as table from '../../../src/service/operations/index.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { Member } from '../../../src/testing/member.ts'
import { Members } from '../../../src/testing/members.ts'
import { Partitions } from '../../../src/testing/memory-network.ts'
import { createSeededRandom } from '../../../src/testing/random.ts'
import { VirtualTime } from '../../../src/testing/virtual-time.ts'
import { keyServiceOf } from '../../support/key-service.ts'

const operations = { ...table }

/** The body of a response with the `code` "ok", or a problem. */
export type Response = Readonly<Record<string, unknown>> & { readonly code: string }

export function withNewKey(entry: IdentityEntry): { readonly key: string; readonly id: string; entry: IdentityEntry } {
  const { key, ...hashed } = createKey()
  return { key, id: hashed.id, entry: { ...entry, keys: [hashed] } }
}

interface IdentityClusterOptions {
  readonly mode?: AccessMode
  readonly replicatesIdentities?: boolean
  /** The identities in the access file of every node. Default: with new keys. */
  readonly identities?: Readonly<Record<'admin' | 'ann', ReturnType<typeof withNewKey>>>
  readonly restored?: Restorable | null
}

export async function startIdentityCluster(
  t: Pick<Test, 'teardown' | 'fail'>,
  { mode = 'require', replicatesIdentities = false, identities, restored = null }: IdentityClusterOptions = {},
) {
  const time = new VirtualTime()
  const now = (): number => Date.UTC(2030, 0) + time.now()
  const partitions = new Partitions<NodeId>()
  const { admin, ann } = identities ?? { admin: withNewKey({ administer: true }), ann: withNewKey({ hold: ['a/'] }) }
  const file: AccessFile = { identities: { admin: admin.entry, ann: ann.entry } }
  const accesses = new Map<NodeId, Access>()
  /** The writes that wait for each hung disk. */
  const hungWrites = new Map<NodeId, (() => void)[]>()
  const shared = { raft: defaultRaftOptions, time, chance: createSeededRandom(1), wallClock: now }
  const depsOf = (id: NodeId) => ({
    access: { readsIdentities: true, configSources: () => accesses.get(id)?.jwts.sources ?? [] },
    delayWrite: (complete: () => void) => void (hungWrites.get(id)?.push(complete) ?? complete()),
    restored,
    servesRedis: true,
  })
  const members = await Members.bootstrap({ ...shared, nodes: 3, isCut: (a, b) => partitions.isCut(a, b), depsOf })
  const replacements: ReturnType<typeof serve>[] = []
  const audited: AuditEvent[] = []
  const [leader, follower, other] = members.all
    .toSorted((a, b) => Number(b === members.leader) - Number(a === members.leader))
    .map(serve)
  assert(leader !== undefined && follower !== undefined && other !== undefined, 'there are three nodes')
  t.teardown(async () => {
    for (const node of [leader, follower, other]) node.service().close()
    for (const node of replacements) await node.stop().then(() => node.member.remove())
    await members.remove()
    time.end()
  })

  /** Advances time until the work is done. */
  async function until<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    const done = work.finally(() => (isDone = true))
    await time.until(() => isDone, 'the call has a response')
    return done
  }

  function createService({ id, node }: Member, directory = '.'): Service {
    assert(node !== null, 'the member runs')
    const access = new Access(mode, file, { directory, now, report: () => {} })
    accesses.set(id, access)
    return new Service(node, {
      ...{ log: createLog(id, 'silent'), wallClock: now, replicatesIdentities },
      access,
      audit: (line) => void audited.push(JSON.parse(line)),
      after: (delayMs, fire) => void time.setTimer(delayMs, fire),
    })
  }

  function serve(member: Member) {
    let service = createService(member)
    const identify = (key: string | null) =>
      service.authorizer.identify.bind(service.authorizer, key ? `Bearer ${key}` : undefined, null)
    const begin = (key: string | null, name: keyof typeof operations, given: Partial<Input> = {}) =>
      new Promise<Response>((resolve, reject) =>
        identify(key)((caller) =>
          service.run(
            operations[name],
            caller,
            { params: {}, query: {}, body: undefined, ...given },
            {
              ...{ isOpen: true, hasFailed: false, whenGone: () => {}, queued: () => {}, fail: reject },
              respond: (result) =>
                resolve('problem' in result ? result.problem : { code: 'ok', ...Object(result.body) }),
              openStream: () => t.fail('no stream is expected') as never,
            },
          ),
        ),
      )
    const call: typeof begin = (...args) => until(begin(...args))
    return {
      ...{ member, begin, call, service: () => service },
      acquire: (key: string, lock: string, body = {}) => call(key, 'acquireLock', { params: { lock }, body }),
      setRedisKey: (key: string, lock: string) =>
        new Promise<string>((resolve) =>
          identify(key)((caller) =>
            keyServiceOf(service).transact(
              caller,
              { owner: null },
              (keys) => keys.set(lock, 'v', 60_000),
              ({ kind }) => resolve(kind),
            ),
          ),
        ),
      stop: () => (service.close(), hungWrites.delete(member.id), member.kill()),
      /** Holds back the node's writes. Returns a function that completes them. */
      hangDisk: () => {
        const writes = hungWrites.getOrInsertComputed(member.id, () => [])
        return () => {
          if (hungWrites.get(member.id) !== writes) return
          hungWrites.delete(member.id)
          for (const complete of writes) complete()
        }
      },
      /** The node starts with the access file that it had at first. Files of signing keys are in `directory`. */
      start: (directory?: string) => {
        member.start()
        service = createService(member, directory)
      },
      /** Cuts the node off from the others. Returns a function that heals the partition. */
      isolate: () => {
        const heal = partitions.cut([member.id])
        return () => (heal(), members.network.flush())
      },
    }
  }

  /** Starts a member that was stopped with an empty disk. */
  async function startWithNewDisk({ id }: Member) {
    const ids = members.all.map((each) => each.id)
    const member = await Member.create({ ...shared, ...depsOf(id), id, members: ids, network: members.network })
    member.start()
    const node = serve(member)
    replacements.push(node)
    return node
  }

  /** Calls an operation as the first administrator. `identity` is its parameter, if it has one. */
  const administer = (name: keyof typeof operations, body?: object, identity?: string): Promise<Response> =>
    leader.call(admin.key, name, { body, params: identity === undefined ? {} : { identity } })
  return { time, until, now, leader, follower, other, admin, ann, file, audited, administer, startWithNewDisk }
}
