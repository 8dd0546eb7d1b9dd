// Checks and formats the consequences that a node reports for a change of the identities.
import { isCount, isString, listOf, orAbsent, orNull, shapeOf } from '../../client/internal.ts'
import type { Checked } from '../../client/internal.ts'

const isPermissions = listOf(shapeOf({ permission: isString, scope: isString, except: listOf(isString) }))
const isSubjects = listOf(shapeOf({ issuer: isString, audience: isString, subject: isString }))
const isKey = shapeOf({ id: isString, before: orNull(isString), after: orNull(isString), expires: orNull(isString) })
const isIdentity = shapeOf({
  name: isString,
  action: isString,
  permissions: shapeOf({ gained: isPermissions, lost: isPermissions }),
  subjects: shapeOf({ gained: isSubjects, lost: isSubjects }),
  keys: listOf(isKey),
  limit: orNull(shapeOf({ before: isCount, after: isCount })),
})
const isIssuerEntry = orNull(shapeOf({ issuer: isString, audience: isString, keys: orAbsent(isString) }))
const isIssuer = shapeOf({ name: isString, action: isString, before: isIssuerEntry, after: isIssuerEntry })
export const isConsequences = shapeOf({ identities: listOf(isIdentity), issuers: listOf(isIssuer) })

const dryRunVerbs = new Map([
  ['added', 'would add'],
  ['changed', 'would change'],
  ['deleted', 'would delete'],
])

/** One line for each identity and issuer, followed by its indented details. */
export function consequenceLines(
  { identities, issuers }: Checked<typeof isConsequences>,
  { isDryRun }: { readonly isDryRun: boolean },
): readonly string[] {
  const section = (kind: string, { name, action }: { name: string; action: string }, details: readonly string[]) => [
    `${(isDryRun && dryRunVerbs.get(action)) || action} the ${kind} ${name}`,
    ...(details.length === 0 ? ['no effect on callers'] : details).map((line) => `  ${line}`),
  ]
  return [
    ...identities.flatMap((each) => section('identity', each, identityDetails(each))),
    ...issuers.flatMap((each) => section('issuer', each, issuerDetails(each))),
  ]
}

function identityDetails({
  action,
  permissions,
  subjects,
  keys,
  limit,
}: Checked<typeof isIdentity>): readonly string[] {
  const subjectText = ({ issuer, audience, subject }: Checked<typeof isSubjects>[number]): string =>
    `the subject ${subject} (issuer ${issuer}, audience ${audience})`
  return [
    ...[...permissionTexts(permissions.gained), ...subjects.gained.map(subjectText)].map((text) => `gains ${text}`),
    ...[...permissionTexts(permissions.lost), ...subjects.lost.map(subjectText)].map((text) => `loses ${text}`),
    ...keys.map(keyText),
    ...(limit === null || action === 'deleted' ? [] : [`limit: ${limit.before} -> ${limit.after}`]),
  ]
}

/** Joins the permissions that have the same scope. */
function permissionTexts(permissions: Checked<typeof isPermissions>): readonly string[] {
  const byScope = new Map<string, readonly string[]>()
  for (const { permission, scope, except } of permissions) {
    const where = except.length === 0 ? scope : `${scope} except ${except.join(' ')}`
    byScope.set(where, [...(byScope.get(where) ?? []), permission])
  }
  return [...byScope].map(([where, names]) => `${names.join(', ')} on ${where}`)
}

function keyText({ id, before, after, expires }: Checked<typeof isKey>): string {
  if (after === null) return `loses the ${before} key ${id} permanently`
  const expiry = expires === null ? 'no expiry' : `expiry ${expires}`
  if (before === null) return `gains the ${after} key ${id} (${expiry})`
  return before === after ? `key ${id}: ${expiry}` : `key ${id}: ${before} -> ${after} (${expiry})`
}

function issuerDetails({ before, after }: Checked<typeof isIssuer>): readonly string[] {
  return (['issuer', 'audience', 'keys'] as const).flatMap((field) => {
    const values = new Set([before, after].flatMap((entry) => (entry === null ? [] : [entry[field] ?? 'by discovery'])))
    return before !== null && after !== null && values.size === 1 ? [] : [`${field}: ${[...values].join(' -> ')}`]
  })
}
