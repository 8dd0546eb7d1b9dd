// Changes the replicated identities. Each attempt passes a read barrier, authorizes the caller against the revision that
// it then finds, computes the next document from that revision, and submits it for a compare-and-set. If another change
// came first, all of that is repeated. An attempt handles the whole document, so a node makes one at a time, and backs off
// after it has lost to another node.
import { isDeepStrictEqual } from 'node:util'
import { AccessFileError } from '../../access/access-file.ts'
import type { AccessFile } from '../../access/access-file.ts'
import type { Access } from '../../access/access.ts'
import { consequencesOf } from '../../access/consequences.ts'
import type { Consequences } from '../../access/consequences.ts'
import { identityIn } from '../../access/edits.ts'
import { changesBetween } from '../../access/policy.ts'
import type { ChangedNames } from '../../access/policy.ts'
import { checkNoLockout, replicatedPart, serializeDocument } from '../../access/replicated-document.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import type { Statuses } from '../../codec/status-frame.ts'
import { clusterVersion, noLeader, whyNotReady, whyNotServed, whyRejected } from '../core/node-status.ts'
import { unidentified } from '../core/pool.ts'
import type { Reads } from '../core/reads.ts'
import { ProblemError } from '../core/rejections.ts'
import type { AuditEvent } from './audit.ts'
import type { AuthContext, Authorizer } from './authorizer.ts'
import { tryIssuers, untriedIssuers } from './issuer-trials.ts'
import type { After } from './reauthorizer.ts'

export interface Edit {
  /** Null if the node itself makes the change. */
  readonly auth: AuthContext | null
  /** May run several times. Throws an AccessFileError or a ProblemError. */
  readonly edit: (current: AccessFile, revision: number) => AccessFile
  /** Checks the change without making it. */
  readonly isDryRun?: boolean
}

export interface Edited {
  readonly revision: number
  readonly document: AccessFile
  readonly changed: ChangedNames
  readonly consequences: Consequences
  /** The problems with the keys of new or changed issuers. */
  readonly warnings: readonly string[]
}

type EditResult = Edited | { readonly problem: ProblemDetails }
type EditDone = (result: EditResult) => void

interface QueuedEdit extends Edit {
  readonly done: EditDone
  /** Absent until the issuers have been tried. */
  readonly warnings?: readonly string[]
}

interface EditorDeps {
  readonly reads: Reads
  readonly now: () => number
  readonly after: After
}

const queuedMax = 1000
/** A change is repeated only because another node's change succeeded. */
const attemptsMax = 32
const backoff = { firstMs: 25, maxMs: 500 }

export const noAccessFile: ProblemDetails = {
  code: 'not_found',
  detail: 'this node has no identities, because it was started without --access-file',
}

export class IdentityEditor {
  readonly #authorizer: Authorizer
  readonly #reads: Reads
  readonly #now: () => number
  readonly #after: After
  /** The first change is in progress. */
  readonly #queue: QueuedEdit[] = []
  #isReplicating = false
  #lastWarning: string | null = null

  constructor(authorizer: Authorizer, { reads, now, after }: EditorDeps) {
    this.#authorizer = authorizer
    this.#reads = reads
    this.#now = now
    this.#after = after
  }

  change(request: Edit, done: EditDone): void {
    const edit: Edit['edit'] = (current, revision) => {
      if (revision > 0) return request.edit(current, revision)
      const advice = 'Run `holdfast identity replicate` first, or edit the access file with `holdfast key`'
      throw new ProblemError({ code: 'not_found', detail: `this cluster does not replicate its identities. ${advice}` })
    }
    this.#enqueue({ ...request, edit, done })
  }

  /** Makes this node's access file the first revision, if the members agree on it. Does nothing if there is one already. */
  replicate(auth: AuthContext | null, done: EditDone): void {
    const { node, access } = this.#authorizer
    if (node.replica === null) return done({ problem: noLeader(node) })
    node.replica.operators.statuses.collect((statuses) => {
      const edit: Edit['edit'] = (current, revision) => {
        if (revision === 0) this.#requireSameFile(access?.digest, statuses)
        return current
      }
      this.#enqueue({ auth, edit, done })
    })
  }

  /** For `--replicate-identities`. Call it periodically. `warn` gets each new obstacle that an operator must remove. */
  replicateOnce(warn: (message: string) => void): void {
    const { node, access, identities } = this.#authorizer
    if (this.#isReplicating || access?.revision !== 0 || identities?.isConfirmed !== true) return
    if (clusterVersion(node) < oldestServedVersion) return
    this.#isReplicating = true
    this.replicate(null, (result) => {
      this.#isReplicating = false
      if (!('problem' in result) || result.problem.code !== 'invalid_request') return
      const warning = `--replicate-identities: the identities are not replicated yet: ${result.problem.detail}`
      if (warning !== this.#lastWarning) warn(warning)
      this.#lastWarning = warning
    })
  }

  #enqueue(request: QueuedEdit): void {
    if (this.#queue.length >= queuedMax)
      return request.done(overloaded('too many changes of the identities are waiting'))
    if (this.#queue.push(request) === 1) this.#attempt(request, 0)
  }

  /** Ends the turn of the change in progress, and starts the next one. */
  #dequeue(): void {
    this.#queue.shift()
    const [next] = this.#queue
    if (next !== undefined) this.#attempt(next, 0)
  }

  #finish(request: QueuedEdit, result: EditResult): void {
    this.#dequeue()
    request.done(result)
  }

  #attempt(request: QueuedEdit, losses: number): void {
    const { access, identities } = this.#authorizer
    if (access === null) return this.#finish(request, { problem: noAccessFile })
    if (losses === attemptsMax) return this.#finish(request, overloaded('the identities change too often'))
    this.#reads.awaitBarrier(request.auth ?? unidentified, (problem) => {
      // Without a leader, each of the queued changes would otherwise wait for its own timeout in turn.
      if (problem?.code === 'no_leader') return this.#queue.splice(0).forEach(({ done }) => done({ problem }))
      if (problem !== null) return this.#finish(request, { problem })
      identities?.refresh()
      const prepared = this.#prepare(access, request)
      if ('problem' in prepared) this.#finish(request, prepared)
      else if (request.warnings === undefined && untriedIssuers(prepared.edited.consequences).length > 0)
        this.#tryIssuers(access, request, prepared.edited)
      else if (prepared.text === null) this.#finish(request, prepared.edited)
      else this.#submit(request, prepared.text, prepared.edited, losses)
    })
  }

  /** The change leaves the queue meanwhile, so that a slow issuer delays no revocation. */
  #tryIssuers({ jwts }: Access, request: QueuedEdit, { consequences }: Edited): void {
    this.#dequeue()
    void tryIssuers(untriedIssuers(consequences), jwts, this.#after).then((result) =>
      'problem' in result ? request.done(result) : this.#enqueue({ ...request, ...result }),
    )
  }

  /** `text` is null if there is nothing to submit. */
  #prepare(
    { document, revision }: Access,
    { auth, edit, isDryRun = false, warnings = [] }: QueuedEdit,
  ): { readonly text: string | null; readonly edited: Edited } | { readonly problem: ProblemDetails } {
    const problem = auth?.strictDenial() ?? this.#versionProblem()
    if (problem !== null) return { problem }
    try {
      const current = replicatedPart(document)
      const after = replicatedPart(edit(current, revision))
      const before = revision === 0 ? null : current
      const changed = changesBetween(before ?? { identities: {} }, after)
      const text = isDeepStrictEqual(before, after) ? null : serializeDocument(after)
      const consequences = consequencesOf({ before: current, after }, this.#now())
      const edited = { revision, document: after, changed, consequences, warnings }
      if (text === null) return { text, edited }
      checkNoLockout({ before, after, caller: auth?.credential ?? null, now: this.#now() })
      return isDryRun ? { text: null, edited } : { text, edited: { ...edited, revision: revision + 1 } }
    } catch (error) {
      if (error instanceof ProblemError) return { problem: error.problem }
      if (error instanceof AccessFileError)
        return { problem: { code: 'invalid_request', detail: error.message, field: 'identities' } }
      throw error
    }
  }

  #submit(request: QueuedEdit, document: string, edited: Edited, losses: number): void {
    const { node, identities, audit } = this.#authorizer
    const done: EditDone = (result) => this.#finish(request, result)
    node.replica?.call({
      command: { kind: 'setIdentities', replaces: edited.revision - 1, document },
      onBehalfOf: request.auth?.actorIdentity,
      waitMs: 0,
      respond: (result) => {
        if (result.kind === 'notDone') {
          const why = result.code === 'no_leader' ? whyNotReady(node) : whyRejected(node, result.code)
          done({ problem: { code: result.code, detail: `nothing was done: ${why}` } })
        } else if (result.kind !== 'outcome') {
          audit.action(changeEvent(request.auth, edited, 'outcome_unknown'))
          done({
            problem: { code: 'outcome_unknown', detail: 'the change was not committed in time, but still may be' },
          })
        } else if (result.result.kind === 'identitiesSet' && result.result.isApplied) {
          audit.action(changeEvent(request.auth, edited, 'ok'))
          identities?.refresh()
          done(edited)
        } else {
          this.#after(Math.min(backoff.maxMs, backoff.firstMs * 2 ** losses), () => this.#attempt(request, losses + 1))
        }
        return true
      },
    })
  }

  #versionProblem(): ProblemDetails | null {
    const { node } = this.#authorizer
    return clusterVersion(node) >= oldestServedVersion ? null : { code: 'no_leader', detail: whyNotServed(node) }
  }

  /** This node may be the one that missed the latest copy, and would then revive keys or drop identities everywhere. */
  #requireSameFile(digest: string | undefined, statuses: Statuses): void {
    const { node } = this.#authorizer
    const voters = node.replica?.core.raft.voters ?? []
    if (2 * voters.filter((voter) => statuses.has(voter)).length <= voters.length)
      throw new ProblemError(noLeader(node))
    const others = [...statuses].flatMap(([member, { sharedSettings }]) =>
      sharedSettings.some(({ setting, value }) => setting === 'access_file' && value !== digest && value !== 'none')
        ? [member]
        : [],
    )
    if (others.length > 0)
      throw new AccessFileError(
        `the access file of ${others.join(' and ')} differs from that of ${node.setup.self}. Copy the current file to every node first`,
      )
  }
}

function overloaded(why: string): EditResult {
  return { problem: { code: 'overloaded', detail: `nothing was done: ${why}` } }
}

/** Has the new entry of everything that changed, without the hashes of keys, or null for what was deleted. */
function changeEvent(auth: AuthContext | null, { revision, document, changed }: Edited, outcome: string): AuditEvent {
  const identities = changed.identities.map((name) => {
    const entry = identityIn(document, name)
    return [
      name,
      entry === undefined ? null : { ...entry, keys: entry.keys?.map((key) => ({ ...key, sha256: undefined })) },
    ]
  })
  const issuers = new Map(Object.entries(document.issuers ?? {}))
  const object = {
    revision,
    identities: Object.fromEntries(identities),
    issuers: Object.fromEntries(changed.issuers.map((name) => [name, issuers.get(name) ?? null])),
  }
  const caller = auth?.auditEvent({ outcome }) ?? { identity: null, credential: null, address: null }
  return { ...caller, act: 'changeIdentities', object, outcome }
}
