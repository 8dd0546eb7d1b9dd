// Tries the keys of the issuers that a change adds or points elsewhere, before the change is committed. A failure is
// usually only a warning: the issuer may be down for a moment, or its file of keys may be copied to the nodes later.
import type { IssuerEntry } from '../../access/access-file.ts'
import type { Consequences } from '../../access/consequences.ts'
import type { KeysFailure } from '../../access/issuer-keys.ts'
import type { JwtVerifier } from '../../access/jwt.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import type { After } from './reauthorizer.ts'

/** The response must arrive before the client gives up on its attempt. */
const trialMaxMs = 2000
const tooSlow: KeysFailure = { why: `they did not arrive within ${trialMaxMs} ms`, isMismatch: false }

export interface UntriedIssuer {
  readonly name: string
  readonly before: IssuerEntry | null
  readonly after: IssuerEntry
}

export type TrialResult = { readonly warnings: readonly string[] } | { readonly problem: ProblemDetails }

export function untriedIssuers({ issuers }: Consequences): readonly UntriedIssuer[] {
  return issuers.flatMap(({ name, before, after }) =>
    after === null || (after.issuer === before?.issuer && after.keys === before.keys) ? [] : [{ name, before, after }],
  )
}

/** Never rejects. */
export async function tryIssuers(
  issuers: readonly UntriedIssuer[],
  jwts: JwtVerifier,
  after: After,
): Promise<TrialResult> {
  const timeout = new Promise<KeysFailure>((resolve) => after(trialMaxMs, () => resolve(tooSlow)))
  const failures = await Promise.all(issuers.map((each) => Promise.race([jwts.tryKeys(each.after), timeout])))
  const warnings: string[] = []
  for (const [at, issuer] of issuers.entries()) {
    const failure = failures[at] ?? null
    if (failure === null) continue
    const message = `this node cannot use the keys of the issuer ${issuer.name}: ${failure.why}`
    // The new URL can never work, and the callers of the old one would lose their locks.
    if (failure.isMismatch && replacesWorkingUrl(issuer, jwts))
      return { problem: { code: 'invalid_request', detail: message, field: 'issuers' } }
    warnings.push(`${message}. JWTs that need these keys fail until you correct that`)
  }
  return { warnings }
}

function replacesWorkingUrl({ before, after }: UntriedIssuer, jwts: JwtVerifier): boolean {
  return (
    before?.issuer !== after.issuer &&
    jwts.issuers.some(({ entry, find }) => entry.issuer === before?.issuer && find !== null)
  )
}
