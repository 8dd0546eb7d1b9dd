// Schemas of the calls that read and change identities. The service checks the resulting document as it checks an access
// file, so these schemas only give the shapes.
import { closed, count, orNull, Type } from './schema.ts'

const dayMs = 86_400_000

const Name = Type.String({ pattern: '^[A-Za-z0-9._@:-]{1,64}$', description: 'the name of an identity' })
const Text = (description: string) => Type.String({ minLength: 1, maxLength: 512, description })
const Scopes = (description: string) => Type.Optional(Type.Array(Text('a lock name, a prefix or `*`'), { description }))
const byName = (description: string) =>
  Type.Unsafe<Readonly<Record<string, unknown>>>({ type: 'object', additionalProperties: true, description })

const Identities = byName('the identities by name, as in the access file')
const Issuers = byName('the JWT issuers by alias, as in the access file')
const Revision = count('the revision of the identities, which grows with each change; 0 if they are not replicated')
const Warnings = Type.Array(Type.String(), { description: 'probable mistakes, which did not prevent the change' })
const Names = Type.Array(Type.String())

const grants = {
  read: Scopes('the locks that the identity may read'),
  hold: Scopes('the locks that it may also acquire'),
  operate: Scopes("the locks on which it may also end other identities' grants"),
  administer: Type.Optional(Type.Boolean({ description: 'whether it may do everything' })),
  limit: Type.Optional(count('its quota of sessions, locks and waiting requests')),
}
const keyFields = {
  expires: Type.Optional(Text('when the new key expires: a date, or a time in RFC 3339 format')),
  note: Type.Optional(Text('free text to store with the new key')),
}
const Action = Type.String({ description: '`added`, `changed` or `deleted`' })
const KeyState = orNull(Type.String({ description: '`valid`, `expired` or `revoked`; null if the key does not exist' }))
const ScopedPermission = Type.Object(
  {
    permission: Type.String(),
    scope: Type.String(),
    except: Type.Array(Type.String(), { description: 'the parts of `scope` in which nothing changes' }),
  },
  { title: 'ScopedPermission' },
)
const JwtSubject = Type.Object(
  { issuer: Type.String(), audience: Type.String(), subject: Type.String() },
  { title: 'JwtSubject' },
)
const Issuer = orNull(
  Type.Object(
    { issuer: Type.String(), audience: Type.String(), keys: Type.Optional(Type.String()) },
    { title: 'Issuer' },
  ),
)
const KeyChange = Type.Object(
  { id: Type.String(), before: KeyState, after: KeyState, expires: orNull(Type.String()) },
  { title: 'KeyChange' },
)
const IdentityChange = Type.Object(
  {
    name: Type.String(),
    action: Action,
    permissions: Type.Object({ gained: Type.Array(ScopedPermission), lost: Type.Array(ScopedPermission) }),
    subjects: Type.Object({ gained: Type.Array(JwtSubject), lost: Type.Array(JwtSubject) }),
    keys: Type.Array(KeyChange),
    limit: orNull(Type.Object({ before: Type.Integer(), after: Type.Integer() })),
  },
  { title: 'IdentityChange' },
)
const IssuerChange = Type.Object(
  { name: Type.String(), action: Action, before: Issuer, after: Issuer },
  { title: 'IssuerChange' },
)
const Consequences = Type.Object(
  { identities: Type.Array(IdentityChange), issuers: Type.Array(IssuerChange) },
  { title: 'Consequences', description: 'the effect of the change on callers' },
)
const change = {
  revision: Revision,
  changed: Type.Object({ identities: Names, issuers: Names }, { description: 'what was added, changed or deleted' }),
  consequences: Consequences,
  warnings: Warnings,
}

export const IdentityParams = Type.Object({ identity: Name }, closed)

export const IdentitiesView = Type.Object({
  revision: Revision,
  identities: Identities,
  issuers: Issuers,
  lastUsed: Type.Optional(byName('for each key id, when the key was last used, to within about a minute')),
})

export const ApplyIdentitiesBody = Type.Object(
  {
    identities: Identities,
    issuers: Type.Optional(Issuers),
    revision: Type.Optional(count('apply only if this is the current revision; required if an identity lists `keys`')),
    prune: Type.Optional(Type.Boolean({ description: 'delete the identities that are not listed, with their keys' })),
    dryRun: Type.Optional(Type.Boolean({ description: 'only report what would change' })),
  },
  closed,
)

export const SetIdentityBody = Type.Object(
  { ...grants, subjects: Type.Optional(byName("lists of JWT subjects, by their issuer's alias")) },
  closed,
)

export const AddKeyBody = Type.Object({ ...grants, ...keyFields }, closed)

export const RotateKeyBody = Type.Object(
  {
    ...keyFields,
    graceMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 366 * dayMs,
        description:
          "the identity's other keys expire after this time; if absent, they stay valid until they are revoked",
      }),
    ),
  },
  closed,
)

export const CredentialBody = Type.Object(
  { target: Text('the id of a key, a JWT subject, or the name of an identity') },
  closed,
)

export const IdentitiesChange = Type.Object(change)

export const NewKey = Type.Object({
  identity: Type.String(),
  id: Type.String({ description: 'the public id of the key' }),
  key: Type.String({ description: 'the access key; the cluster keeps only its hash, so it is never shown again' }),
  expires: orNull(Type.String()),
  ...change,
})

export const CredentialsChange = Type.Object({
  keys: Type.Array(Type.Object({ identity: Type.String(), id: Type.String() })),
  subjects: Type.Array(Type.Object({ identity: Type.String(), issuer: Type.String(), subject: Type.String() })),
  ...change,
})
