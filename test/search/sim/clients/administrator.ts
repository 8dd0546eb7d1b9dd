// An administrator who replicates the identities, and then keeps adding and revoking keys at any node. Each key is tried
// at any node too, including one that lags, is cut off, or has restarted with the original access file. From the
// response that created it until its revocation begins, no node may deny it for good. From `confirmedForMs` after the
// response that revoked it, no node may serve a linearizable read with it.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { confirmedForMs } from '../../../../src/service/auth/identity-sync.ts'
import type { Responder } from '../../../../src/service/core/responder.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'
import { operations } from '../machines/api.ts'
import type { ApiRequest } from '../machines/api.ts'
import type { Frontend } from '../machines/frontend.ts'
import { HarnessError } from '../../../support/harness-error.ts'

export const administrator = 'administrator'

export interface AdministratorDeps {
  readonly timeline: Timeline
  readonly random: Random
  readonly frontend: Frontend
  readonly nodes: readonly NodeId[]
  readonly isDone: () => boolean
}

/** `kind` is `ok`, `broken` or the code of a problem. */
interface Reply {
  readonly kind: string
  readonly key?: string
}

interface Guest {
  readonly key: string
  isRevoking: boolean
  revokedAt: number
}

export class Administrator {
  readonly #deps: AdministratorDeps
  readonly #guests: Guest[] = []
  #isReplicated = false
  #added = 0

  constructor(deps: AdministratorDeps) {
    this.#deps = deps
  }

  /** Does not wait for responses, so that changes compete for the same revision. */
  start(): void {
    const { timeline, random, isDone } = this.#deps
    if (isDone()) return
    if (!this.#isReplicated)
      this.#administer({ operation: 'replicateIdentities' }, ({ kind }) => (this.#isReplicated ||= kind === 'ok'))
    else if (this.#guests.length === 0 || random.chance(0.2)) this.#addKey()
    else if (random.chance(0.25)) this.#revoke(random.pick(this.#guests))
    if (this.#guests.length > 0) this.#tryKey(random.pick(this.#guests))
    timeline.after(random.exponential(150), () => this.start())
  }

  #addKey(): void {
    const params = { identity: `guest-${this.#added++}` }
    this.#administer({ operation: 'addKey', params, body: { read: ['*'] } }, ({ key }) => {
      if (key === undefined) return
      const guest = { key, isRevoking: false, revokedAt: Infinity }
      this.#guests.push(guest)
      this.#tryKey(guest)
    })
  }

  #revoke(guest: Guest): void {
    guest.isRevoking = true
    const operation = this.#deps.random.pick(['revokeCredentials', 'removeCredentials'] as const)
    this.#administer({ operation, body: { target: guest.key } }, ({ kind }) => {
      if (kind === 'ok') guest.revokedAt = Math.min(guest.revokedAt, this.#deps.timeline.now)
    })
  }

  #tryKey(guest: Guest): void {
    const isDead = this.#deps.timeline.now > guest.revokedAt + confirmedForMs
    this.#call(guest.key, { operation: 'readLock', params: { lock: 'any' } }, ({ kind }) => {
      assert(guest.isRevoking || !['unauthenticated', 'forbidden'].includes(kind), 'identities: a valid key is denied')
      assert(!isDead || kind !== 'ok', 'identities: a revoked key is served')
    })
  }

  #administer(request: ApiRequest, reply: (reply: Reply) => void): void {
    this.#call(this.#deps.frontend.services.keyOf(administrator), request, reply)
  }

  #call(key: string | undefined, { operation, params = {}, body }: ApiRequest, reply: (reply: Reply) => void): void {
    const { frontend, random, nodes } = this.#deps
    frontend.exchange<Reply>(random.pick(nodes), reply, (end) => {
      const responder: Responder = {
        get isOpen() {
          return end.isOpen()
        },
        hasFailed: false,
        whenGone: () => {},
        queued: () => {},
        respond: (result) =>
          void end.respond(
            'problem' in result ? { kind: result.problem.code } : { kind: 'ok', key: Object(result.body).key },
          ),
        fail: (error) => {
          throw error
        },
        openStream: () => {
          throw new HarnessError('the administrator opens no stream')
        },
      }
      const input = { params, query: {}, body, isFromLibrary: true }
      frontend.services.logInWith(end.machine, key, (service, caller) =>
        service.run(operations[operation], caller, input, responder),
      )
    })
  }
}
