// Makes access control fail closed across the cluster. The access file is local to each node, so one missing flag would
// otherwise open the whole cluster through that node. A node that enforces permissions therefore records this in the
// lock table, for good. From then on, a node without an access file serves no clients unless it runs with
// `--access open`. It still votes and replicates, so the mistake does not cost the cluster its quorum.
import type { ProblemDetails } from '../../api/problem.ts'
import { accessSettings, ConfigSource } from '../../base/config-source.ts'
import type { SharedSetting } from '../../base/config-source.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import type { Log } from '../../telemetry/log.ts'
import { needsBarrier } from '../core/barrier.ts'
import type { NeedsBarrier } from '../core/barrier.ts'
import { ProblemError } from '../core/rejections.ts'

/** `unset`: the node has no access file, and the operator has not said that it may be open. */
export type EnforcementMode = 'require' | 'report' | 'open' | 'unset'

const remedy = 'Restart it with --access-file, or with --access open to serve all callers'
const closedReason = `this node has no access file, but its cluster enforces permissions, so it serves no clients. ${remedy}`

/** Clients retry this error at another node. */
export const closedProblem: ProblemDetails = { code: 'no_leader', detail: `nothing was done: ${closedReason}` }

export class Enforcement {
  /** Has an error while this node is closed. */
  readonly source: ConfigSource
  readonly #mode: EnforcementMode
  readonly #node: ServedNode
  readonly #log: Log
  /** Whether the lock table has had everything that was committed before this process started. */
  #hasCaughtUp = false
  #isRecording = false
  #hasWarned = false

  constructor(mode: EnforcementMode, node: ServedNode, log: Log) {
    this.#mode = mode
    this.#node = node
    this.#log = log
    this.source = new ConfigSource(
      'access_file',
      (message) => log.error(message),
      () => (this.isClosed ? closedReason : null),
    )
    this.source.sharedSettings = accessSettings({ mode: 'open', digest: null })
  }

  get isClosed(): boolean {
    return this.#mode === 'unset' && this.#node.replica?.table.requiresAccess === true
  }

  /** Whether a peer with these settings enforces permissions, while this node has no access file and may be about to close. */
  isContradictedBy(peerSettings: readonly SharedSetting[]): boolean {
    return (
      this.#mode === 'unset' &&
      peerSettings.some(({ setting, value }) => setting === 'access_mode' && value === 'require')
    )
  }

  /**
   * Throws a ProblemError if this node is closed. After a restart or with a new disk, the lock table may not know that yet, so
   * the first call waits for the read barrier. A call that only reads this node's own state needs no quorum, because
   * that state is then older than the enforcement.
   */
  admit(call: { readonly isLocal: boolean }, isPastBarrier: boolean): NeedsBarrier | null {
    this.#record()
    if (this.isClosed) throw new ProblemError(closedProblem)
    if (this.#mode !== 'unset' || this.#hasCaughtUp) return null
    const { replica } = this.#node
    // A backup also contains the committed entries that are not applied yet.
    if (call.isLocal && (replica?.hasState !== true || replica.appliedIndex >= replica.core.raft.commitIndex))
      return null
    if (!isPastBarrier) return needsBarrier
    this.#hasCaughtUp = true
    return null
  }

  /** Must be called periodically, so that an idle cluster is protected, too. */
  check(): void {
    this.#record()
    if (this.isClosed) this.source.reject(closedReason)
    else if (this.#mode === 'unset') this.#warnBeforeClosing()
  }

  #record(): void {
    const { replica } = this.#node
    if (this.#mode !== 'require' || this.#isRecording || replica === null) return
    if (replica.table.requiresAccess || replica.table.version < oldestServedVersion) return
    this.#isRecording = true
    replica.call({
      command: { kind: 'requireAccess' },
      waitMs: 0,
      respond: () => {
        this.#isRecording = false
        return true
      },
    })
  }

  /** While the other nodes only report denials, owners in the lock table are the only sign of their access files. */
  #warnBeforeClosing(): void {
    const { replica } = this.#node
    if (this.#hasWarned || replica === null || replica.table.accounts.size === 0) return
    this.#hasWarned = true
    this.#log.warn(
      'other nodes authenticate their clients, but this node has no access file. It will stop serving clients once ' +
        `one of them enforces permissions. ${remedy}`,
    )
  }
}
