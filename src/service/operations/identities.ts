// The operations that read and change the identities. Only replicated identities can be changed this way.
import { AccessFileError, checkAccessFile, expiryForms, parseExpiry } from '../../access/access-file.ts'
import type { AccessFile, KeyEntry } from '../../access/access-file.ts'
import { createKey, credentialName } from '../../access/access-keys.ts'
import * as edits from '../../access/edits.ts'
import { policyWarnings } from '../../access/policy-warnings.ts'
import * as api from '../../api/index.ts'
import { noAccessFile } from '../auth/identity-editor.ts'
import type { Edit, Edited } from '../auth/identity-editor.ts'
import { administer } from '../auth/permissions.ts'
import { InvalidRequest, ProblemError } from '../core/rejections.ts'
import { ok } from '../core/responder.ts'
import type { Result } from '../core/responder.ts'
import { operation } from './operation.ts'
import type { Backend, Call, Done } from './operation.ts'

const errors = ['not_found', 'no_leader', 'overloaded', 'outcome_unknown'] as const

export const readIdentities = operation({
  name: 'readIdentities',
  requires: administer,
  summary: 'List the identities with their permissions and keys, and when each key was last used',
  query: api.ReadQuery,
  responses: { ok: api.IdentitiesView },
  errors: ['not_found', 'no_leader', 'overloaded'],
  run: ({ auth, backend, query }, done) => {
    if (query.consistency === 'stale') return done(viewIdentities(backend))
    backend.reads.awaitBarrier(auth, (problem) => done(problem ? { problem } : viewIdentities(backend)))
  },
})

export const replicateIdentities = operation({
  name: 'replicateIdentities',
  requires: administer,
  summary: "Replicate the identities of this node's access file; from then on, all nodes ignore those in their files",
  responses: { ok: api.IdentitiesChange },
  errors,
  run: ({ auth, backend }, done) =>
    backend.identityEditor.replicate(auth, (result) => done('problem' in result ? result : ok(changeView(result)))),
})

export const applyIdentities = operation({
  name: 'applyIdentities',
  requires: administer,
  summary: 'Replace all identities and issuers; an identity that lists no `keys` keeps its current ones',
  body: api.ApplyIdentitiesBody,
  responses: { ok: api.IdentitiesChange },
  errors: ['revision_stale', ...errors],
  run: (call, done) => {
    const { identities, issuers = {}, revision: expected, prune = false, dryRun: isDryRun = false } = call.body
    const edit: Edit['edit'] = (current, revision) => {
      const policy = checkAccessFile({ identities, issuers })
      if (expected === undefined && Object.values(policy.identities).some(({ keys }) => keys !== undefined))
        throw new AccessFileError(
          'the policy lists keys, and an old copy of it could revive keys that were revoked since. Leave the keys out, or give the revision that it is based on',
        )
      if (expected !== undefined && expected !== revision) {
        const detail = `nothing was done: the identities have revision ${revision}, not ${expected}`
        throw new ProblemError({ code: 'revision_stale', detail, revision })
      }
      return edits.withPolicy(current, policy, { prune })
    }
    change(call, { edit, isDryRun }, done)
  },
})

export const setIdentity = operation({
  name: 'setIdentity',
  requires: administer,
  summary: 'Replace the given permissions, limit or JWT subjects of an identity, or create it without a key',
  params: api.IdentityParams,
  body: api.SetIdentityBody,
  responses: { ok: api.IdentitiesChange },
  errors,
  run: (call, done) => {
    const { params, body } = call
    const edit: Edit['edit'] = (current) => {
      requirePermission(current, params.identity, body)
      // The editor validates the subjects with the rest of the document.
      return edits.withFields(current, params.identity, body as AccessFile['identities'][string])
    }
    change(call, { edit }, done)
  },
})

export const addKey = operation({
  name: 'addKey',
  requires: administer,
  summary: 'Create a key, and its identity if that is new; permissions are added to those that the identity has',
  params: api.IdentityParams,
  body: api.AddKeyBody,
  responses: { ok: api.NewKey },
  errors,
  run: (call, done) => {
    const { expires: _, note: __, ...permissions } = call.body
    const { identity } = call.params
    createKeyFor(call, done, (current, key) => {
      requirePermission(current, identity, permissions)
      return edits.withKey(current, identity, key, permissions)
    })
  },
})

export const rotateKey = operation({
  name: 'rotateKey',
  requires: administer,
  summary: "Create the next key of an identity, by default with the lifetime of the identity's newest key",
  params: api.IdentityParams,
  body: api.RotateKeyBody,
  responses: { ok: api.NewKey },
  errors,
  run: (call, done) => {
    const { identity } = call.params
    const { graceMs } = call.body
    createKeyFor(call, done, (current, key, now) => {
      if (edits.identityIn(current, identity) === undefined) throw notFound(`there is no identity ${identity}`)
      const lifetimeMs = key.expires === undefined ? edits.lifetimeOfNewestKey(current, identity) : null
      const next = lifetimeMs === null ? key : { ...key, expires: new Date(now + lifetimeMs).toISOString() }
      const retired = graceMs === undefined ? current : edits.withKeysExpiring(current, identity, now + graceMs)
      return edits.withKey(retired, identity, next)
    })
  },
})

export const revokeCredentials = operation({
  name: 'revokeCredentials',
  requires: administer,
  summary: 'Revoke a key, a JWT subject, or all of those of an identity; a revoked key can only release locks',
  body: api.CredentialBody,
  responses: { ok: api.CredentialsChange },
  errors,
  run: (call, done) => endCredentials(call, 'revoke', done),
})

export const removeCredentials = operation({
  name: 'removeCredentials',
  requires: administer,
  summary: 'Delete a key, a JWT subject, or an identity with all of those',
  body: api.CredentialBody,
  responses: { ok: api.CredentialsChange },
  errors,
  run: (call, done) => endCredentials(call, 'remove', done),
})

function viewIdentities({ authorizer: { access, identities: sync } }: Backend): Result {
  if (access === null || sync === null) return { problem: noAccessFile }
  sync.refresh()
  const { identities, issuers = {} } = access.document
  const ids = new Set(Object.values(identities).flatMap(({ keys = [] }) => keys.map(({ id }) => id)))
  const uses = [...sync.lastUses()].filter(([id]) => ids.has(id)).map(([id, at]) => [id, new Date(at).toISOString()])
  const lastUsed = Object.fromEntries(uses)
  return ok({ revision: access.revision, identities, issuers, lastUsed })
}

/** `more` adds to the response. It runs after the last run of the edit. */
function change(
  { auth, backend }: Call,
  edit: Omit<Edit, 'auth'>,
  done: Done,
  more: (view: ReturnType<typeof changeView>, edited: Edited) => object = () => ({}),
): void {
  backend.identityEditor.change({ auth, ...edit }, (result) => {
    if ('problem' in result) return done(result)
    const view = changeView(result)
    done(ok({ ...view, ...more(view, result) }))
  })
}

function changeView({ revision, changed, consequences, document, warnings }: Edited) {
  const entriesOf = <Entry>(all: Readonly<Record<string, Entry>>, names: readonly string[]) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => names.includes(name)))
  const identities = entriesOf(document.identities, changed.identities)
  const unusable = consequences.identities
    .filter(({ action, keys, subjects }) => action === 'added' && keys.length + subjects.gained.length === 0)
    .map(({ name }) => `the new identity ${name} has no key or JWT subject, so no caller can use it yet`)
  const mistakes = policyWarnings({ identities, issuers: entriesOf(document.issuers ?? {}, changed.issuers) })
  return { revision, changed, consequences, warnings: [...warnings, ...mistakes, ...unusable] }
}

function createKeyFor(
  call: Call<{ readonly identity: string }, unknown, { readonly expires?: string; readonly note?: string }>,
  done: Done,
  add: (current: AccessFile, key: KeyEntry, now: number) => AccessFile,
): void {
  const { identity } = call.params
  const { expires, note } = call.body
  const { key, id, sha256 } = createKey(call.backend.randomBytes)
  const now = call.backend.wallClock()
  const entry = { id, sha256, created: new Date(now).toISOString(), ...(expires && { expires }), ...(note && { note }) }
  let before: AccessFile = { identities: {} }
  const edit: Edit['edit'] = (current) => {
    if (expires !== undefined && (parseExpiry(expires) ?? -Infinity) <= now)
      throw new InvalidRequest('expires', `must be in the future, and ${expiryForms}`)
    before = current
    return add(current, entry, now)
  }
  change(call, { edit }, done, ({ warnings }, { document }) => {
    const added = edits.identityIn(document, identity)?.keys?.at(-1) ?? entry
    const warning = edits.permanentKeyWarning(before, identity, added)
    return { identity, id, key, expires: added.expires ?? null, warnings: [...warnings, ...(warning ? [warning] : [])] }
  })
}

function endCredentials(call: Call<unknown, unknown, { target: string }>, how: 'revoke' | 'remove', done: Done): void {
  const target = credentialName(call.body.target)
  let ended: edits.Credentials = { keys: [], subjects: [] }
  const edit: Edit['edit'] = (current) => {
    const { file, ...credentials } = edits.withoutCredentials(current, target, how)
    ended = credentials
    if (how === 'remove' && edits.identityIn(file, target) !== undefined) return edits.withoutIdentity(file, target)
    if (ended.keys.length + ended.subjects.length === 0) throw notFound('there is no matching key or subject')
    return file
  }
  change(call, { edit }, done, () => ended)
}

/** A mistyped name must not create an identity. */
function requirePermission(current: AccessFile, name: string, permissions: edits.PermissionFields): void {
  if (edits.identityIn(current, name) === undefined && !edits.hasPermission(permissions))
    throw new AccessFileError(`${name} is a new identity, and needs a permission: read, hold, operate or administer`)
}

function notFound(detail: string): ProblemError {
  return new ProblemError({ code: 'not_found', detail: `nothing was done: ${detail}` })
}
