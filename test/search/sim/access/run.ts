// Runs one seed of the search of access control. Identities with overlapping scopes call every operation at every node, while
// their permissions change and nodes lag. checks.ts compares all that happens with a model of the manual.
import { Readable } from 'node:stream'
import { assert } from '../../../../src/base/assert.ts'
import type { Replica } from '../../../../src/node/replica.ts'
import { precondition } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import type { ApiRequest } from '../machines/api.ts'
import { ServiceCluster } from '../service/cluster.ts'
import type { ConnectionOptions } from '../service/cluster.ts'
import type { Request, Response } from '../service/request.ts'
import { Administrator } from './administrator.ts'
import { AccessChecks } from './checks.ts'
import type { Call } from './checks.ts'
import { EffectFinder } from './effects.ts'
import { calls } from './operations.ts'
import type { CallName, DrawnCall } from './operations.ts'
import { PolicyHistory } from './policy-history.ts'
import { Principal } from './policy.ts'
import { Secrets } from './secrets.ts'
import { Targets } from './targets.ts'

const runMs = 25_000
/** Longer than the last fault, and than any call that it has delayed. */
const drainMs = 60_000
const creatingCalls: readonly CallName[] = [
  'acquireLock',
  'acquireLock',
  'acquireLock',
  'acquireLocks',
  'openSession',
  'script',
]

type Log = (line: string) => void

/** Rejects if a rule is violated. Returns the cases that the seed has reached. */
export async function runAccessSeed(seed: number, log?: Log): Promise<ReadonlySet<string>> {
  const random = createRandom(`access ${seed}`)
  const administrator = new Administrator(random.fork('administrator'))
  await using cluster = await ServiceCluster.start({ nodes: random.pick([1, 3, 3]), random, file: administrator.file })
  return await new AccessWorld({ random, administrator, cluster, log }).run()
}

interface WorldDeps {
  readonly random: Random
  readonly administrator: Administrator
  readonly cluster: ServiceCluster
  readonly log: Log | undefined
}

class AccessWorld {
  readonly #deps: WorldDeps
  readonly #secrets = new Secrets()
  readonly #history: PolicyHistory
  readonly #checks: AccessChecks
  readonly #effects: EffectFinder
  readonly #watched = new WeakSet<Replica>()
  /** Otherwise, each node loads the identities from its access file. */
  readonly #isReplicated: boolean
  /** An abandoned call can explain any later effect, which weakens that check, so most seeds have none. */
  readonly #disconnectChance: number
  readonly #failures: unknown[] = []
  #isOver = false

  constructor(deps: WorldDeps) {
    const { random, administrator, cluster } = deps
    this.#deps = deps
    this.#isReplicated = random.chance(0.75)
    this.#disconnectChance = random.pick([0, 0, 0.2])
    this.#history = new PolicyHistory(administrator.policy, () => cluster.time.now())
    this.#checks = new AccessChecks(this.#history, this.#secrets)
    const replica = cluster.members.leader?.node?.replica ?? null
    precondition(replica !== null, 'a bootstrapped cluster has a leader')
    this.#effects = new EffectFinder(replica, this.#checks)
  }

  async run(): Promise<ReadonlySet<string>> {
    const { random, cluster } = this.#deps
    this.#watchReplicas()
    if (this.#isReplicated) await cluster.finish(this.#administer({ operation: 'replicateIdentities' }))
    this.#changePolicies().catch(this.#fail)
    if (cluster.members.all.length > 1) this.#injectFaults().catch(this.#fail)
    const all = (Object.keys(calls) as CallName[]).filter(
      (name) => this.#isReplicated || name !== 'replicateIdentities',
    )
    // Each seed makes a few operations frequent.
    const frequent = Array.from({ length: 8 }, () => random.pick(all))
    const endsAt = cluster.time.now() + runMs
    while (cluster.time.now() < endsAt) {
      for (let count = random.whole(1, 3); count > 0; count--)
        this.#call(random.pick(random.pick([creatingCalls, frequent, all])))
      await cluster.time.advance(random.whole(1, 100))
      this.#watchReplicas()
      if (this.#failures.length > 0) throw this.#failures[0]
      this.#checks.checkOpenCalls()
    }
    await this.#checkQuotasReturned()
    return this.#checks.reached
  }

  /** However its calls have ended, an identity without calls uses no quota of a node (C32). */
  async #checkQuotasReturned(): Promise<void> {
    const { cluster } = this.#deps
    this.#isOver = true
    cluster.disconnectAll()
    for (let passedMs = 0; cluster.usedQuotas.length > 0; passedMs += 100) {
      assert(passedMs < drainMs, () => `32: without calls, these quotas are in use: ${cluster.usedQuotas.join(', ')}`)
      await cluster.time.advance(100)
      this.#watchReplicas()
      if (this.#failures.length > 0) throw this.#failures[0]
    }
  }

  #call(name: CallName): void {
    const { random, administrator, cluster } = this.#deps
    const { policy, issued } = administrator
    const { key = null, identity = null } = random.chance(0.03)
      ? {}
      : random.pick(random.chance(0.8) ? policy.keys : issued)
    const caller = new Principal(policy, key, cluster.time.now())
    const { table, sessionLocks } = this.#effects
    const targets = new Targets({ random, identity, caller, secrets: this.#secrets, table, sessionLocks })
    const drawn = calls[name](targets)
    const connection = {
      isReused: random.chance(0.5),
      closesAfterMs: targets.sometimes(() => random.exponential(random.pick([1, 1000])), this.#disconnectChance),
    }
    this.#send({ ...drawn, name, key, isOwn: targets.areOwn }, connection).catch(this.#fail)
  }

  async #send(drawn: Omit<Call, 'sentAt' | 'horizon'>, connection: ConnectionOptions = {}): Promise<Response> {
    const { random, cluster, administrator } = this.#deps
    const checks = this.#checks
    const isLocal = drawn.isLocal === true || drawn.query?.['consistency'] === 'stale'
    const call: Call = { ...drawn, sentAt: cluster.time.now(), horizon: this.#history.horizon({ isLocal }) }
    const member = random.pick(cluster.members.all)
    const title = `${call.name} by ${new Principal(administrator.policy, call.key, call.sentAt).identity} at ${member.id}`
    this.#note(() => `${title} ${JSON.stringify({ ...call.params, ...call.query, ...call.body })}`)
    checks.sent(call)
    const response = await cluster.call(member, requestOf(call), {
      ...connection,
      onQueued: () => checks.queued(call),
      onPage: (page) => this.#guard(() => checks.pageReceived(call, page)),
    })
    this.#note(() => `${title}, sent at ${call.sentAt / 1000}: ${response.code}`)
    const { content } = response.body
    if (content instanceof Readable) content.destroy()
    checks.responded(call, content instanceof Readable ? { ...response, body: {} } : response)
    return response
  }

  async #changePolicies(): Promise<void> {
    const { random, administrator, cluster } = this.#deps
    const meanMs = random.pick([500, 1500])
    for (;;) {
      await this.#sleep(random.exponential(meanMs))
      if (this.#isOver) return
      const request = administrator.change(cluster.time.now())
      const end = this.#history.beginChange(administrator.policy)
      this.#note(() => `the policy changes: ${JSON.stringify(request)}`)
      await (this.#isReplicated ? this.#administer(request) : this.#distributeFile())
      this.#note(() => 'the policy has changed')
      end()
    }
  }

  async #administer({ operation: name, ...input }: ApiRequest): Promise<void> {
    const drawn: DrawnCall = {
      ...input,
      needs: (who) => who.mayAdminister,
      effects: ['record'],
      names: ['the identities'],
    }
    for (;;) {
      const revision = this.#effects.table.identities?.revision
      const { code, body } = await this.#send({
        ...drawn,
        ...(name === 'applyIdentities' && { body: { ...input.body, revision } }),
        name,
        key: this.#deps.administrator.key,
        isOwn: true,
      })
      // An earlier attempt may have removed the key.
      if (code === 'ok' || (code === 'not_found' && name === 'removeCredentials')) return
      const mayRetry = ['no_leader', 'overloaded', 'outcome_unknown', 'broken', 'revision_stale'].includes(code)
      assert(mayRetry, () => `access: the administrator's ${name} fails: ${JSON.stringify(body)}`)
      await this.#sleep(100)
    }
  }

  async #distributeFile(): Promise<void> {
    const { random, cluster, administrator } = this.#deps
    cluster.file = administrator.file
    for (const member of cluster.members.all) {
      await this.#sleep(random.between(0, 300))
      cluster.reloadFile(member)
    }
  }

  async #injectFaults(): Promise<void> {
    const { random, cluster } = this.#deps
    const { all } = cluster.members
    for (;;) {
      await this.#sleep(random.between(2000, 8000))
      if (this.#isOver) return
      const member = random.pick(all)
      const kind = random.pick(['isolate', 'isolate', 'hangDisk', 'crash'] as const)
      this.#note(() => `fault: ${kind}, ${member.id}`)
      const end = this.#history.beginFault()
      const heal = cluster[kind](member)
      await this.#sleep(random.between(0, random.pick([3000, 12_000])))
      heal()
      const applied = (): number[] => all.map(({ node }) => node?.replica?.appliedIndex ?? 0)
      const index = Math.max(...applied())
      while (Math.min(...applied()) <= index || !all.every(({ isReady }) => isReady)) await this.#sleep(50)
      this.#note(() => 'all nodes have caught up')
      end()
    }
  }

  /** A replica has no hook for applied entries, but it passes each one to its compaction. */
  #watchReplicas(): void {
    for (const replica of this.#deps.cluster.members.all.flatMap(({ node }) => node?.replica ?? [])) {
      if (this.#watched.has(replica)) continue
      this.#watched.add(replica)
      const applied = replica.compaction.applied.bind(replica.compaction)
      replica.compaction.applied = (entry) => {
        applied(entry)
        this.#guard(() => this.#effects.applied(entry))
      }
    }
  }

  readonly #fail = (error: unknown): void => void this.#failures.push(error)

  /** A check that runs inside a node must not throw there, because the node may catch the error. */
  #guard(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#fail(error)
    }
  }

  #note(line: () => string): void {
    this.#deps.log?.(`${(this.#deps.cluster.time.now() / 1000).toFixed(3)} ${line()}`)
  }

  #sleep(ms: number): Promise<void> {
    const { time } = this.#deps.cluster
    return new Promise((resolve) => {
      time.setTimer(ms, () => {
        time.noteActivity()
        resolve()
      })
    })
  }
}

function requestOf({ name, transaction, ...input }: Call): Request {
  if (name !== 'script') return { ...input, operation: name }
  precondition(transaction !== undefined, 'a script has a transaction')
  return { transaction, key: input.key }
}
