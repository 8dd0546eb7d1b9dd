// The one place where calls are let in, whichever way they came. A call that passes gets a `Pass`, which goes with it to its
// answer. Rights are judged here and never in the lock table: nodes may have different files for a while, and must still
// apply every entry alike.
import type { IncomingMessage } from 'node:http'
import { noCredential } from '../../access/access.ts'
import type { Access, Credential, Standing } from '../../access/access.ts'
import { since } from '../../lockfsm/state/version.ts'
import { ownerless } from '../../lockfsm/views.ts'
import { clusterVersion } from '../../service/backend.ts'
import type { App, ServedNode } from '../../service/backend.ts'
import { justFounded, NotReady, Refusal } from '../problem.ts'
import type { ReadBarrier } from '../read-barrier.ts'
import { Audit } from '../../service/auth/audit.ts'
import type { AskedParts, AuditSink } from '../../service/auth/audit.ts'
import { Pass } from './pass.ts'
import type { JudgedRoute } from './pass.ts'
import { Revocations } from './revocations.ts'
import type { After } from './revocations.ts'

/** The other end of a request, or of a connection for many calls. */
export interface Caller {
  readonly credential: Credential
  readonly address: string | null
}

declare module 'fastify' {
  interface FastifyRequest {
    /** Null if the node has no access file. */
    caller: Caller | null
  }
}

export interface GateSetup {
  /** Absent: everybody may do everything. */
  readonly access?: Access | undefined
  /** Absent: no record of acts is kept. */
  readonly audit?: AuditSink
  /** Default: the timers of the process. */
  readonly after?: After
}

export class Gate {
  /** Null: everybody may do everything. */
  readonly access: Access | null
  readonly audit: Audit
  /** Null unless rights are required. */
  readonly revocations: Revocations | null
  readonly node: ServedNode
  readonly #barrier: ReadBarrier

  constructor(node: ServedNode, barrier: ReadBarrier, { access, audit = () => {}, after }: GateSetup) {
    this.node = node
    this.#barrier = barrier
    this.access = access ?? null
    this.audit = new Audit(node.setup.self, audit)
    this.revocations = access?.mode === 'require' ? new Revocations(node, access, after) : null
  }

  /** To be called before the routes are added. */
  guard(app: App): void {
    app.decorateRequest('caller', null)
    app.addHook('onClose', (_app, done) => {
      this.revocations?.close()
      this.audit.flush()
      done()
    })
    if (this.access === null) return
    app.addHook('preHandler', (request, _reply, done) => {
      this.identify(request.raw, (caller) => {
        request.caller = caller
        done()
      })
    })
  }

  /** Calls `known` at once, unless the signature of a token has to be checked. */
  identify({ headers, socket }: IncomingMessage, known: (caller: Caller) => void): void {
    const address = socket.remoteAddress ?? null
    const examined = this.access?.examine(headers.authorization) ?? noCredential
    if (examined instanceof Promise) void examined.then((credential) => known({ credential, address }))
    else known({ credential: examined, address })
  }

  /** Throws Refusal, or NotReady. */
  admit<Asked extends AskedParts>(caller: Caller, route: JudgedRoute<Asked>, asked: Asked): Pass {
    const pass = new Pass(this, caller, route as JudgedRoute<AskedParts>, asked)
    const objection = pass.objection()
    if (objection === null) return pass
    pass.recordRefusal(objection)
    if (this.isEnforced) throw new Refusal(objection)
    return pass
  }

  get isEnforced(): boolean {
    return this.access?.mode === 'require'
  }

  standingOf({ credential }: Caller): Standing {
    return this.access?.standingOf(credential) ?? noCredential
  }

  /** Whether commands can name their actors. Throws NotReady. */
  hasOwners(): boolean {
    const version = clusterVersion(this)
    if (version >= since.owners) return true
    // Clients that have waited for the cluster come in this very moment, and their sessions would be anybody's for good.
    if (this.isEnforced && this.node.programs.isFirstRaiseAhead(version)) throw new NotReady(justFounded)
    this.#barrier.require()
    return false
  }

  /** Throws NotReady. */
  readonly hasOwnerless = (): boolean => {
    const { replica } = this.node
    if (replica !== null && ownerless(replica.lock) > 0) return true
    this.#barrier.require()
    return false
  }
}

/** For a node without an access file, which looks at no header. */
export function anybodyAt({ socket }: IncomingMessage): Caller {
  return { credential: noCredential, address: socket.remoteAddress ?? null }
}
