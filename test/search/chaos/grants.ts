// Checks the grants that clients observed against the safety properties S1 to S5. All times are from one monotonic
// clock.

/** A request that was granted. */
export interface Grant {
  readonly lock: string
  readonly token: number
  readonly requestId: string
  /** When the first attempt was sent, and when the first response with the grant arrived. */
  readonly sentAt: number
  readonly answeredAt: number
  /** The time until which the client relied on the lock: the start of its release or the end of its lease. */
  readonly countedUntil: number
  /** The reported reason, if the client was notified that the grant had ended before its lease expired. */
  readonly lostAs: string | null
}

/** Describes all violations of S1 to S5; empty for a correct history. */
export function violationsIn(history: readonly Grant[]): readonly string[] {
  return [...overlaps(history), ...grantedTwice(history), ...tokensOutOfOrder(history), ...lostGrants(history)]
}

/** S1 (mutual exclusion): no client receives a later grant of a lock while an earlier holder still relies on it. */
function overlaps(history: readonly Grant[]): string[] {
  const found: string[] = []
  for (const lock of new Set(history.map((grant) => grant.lock))) {
    /** Among the grants with higher tokens, the one whose response arrived first. */
    let later: Grant | null = null
    for (const grant of history.filter((each) => each.lock === lock).toSorted((a, b) => b.token - a.token)) {
      if (later !== null && later.token !== grant.token && later.answeredAt < grant.countedUntil)
        found.push(
          `S1: ${lock} was granted to ${later.requestId} with ${later.token} at ${seconds(later.answeredAt)}, ` +
            `while ${grant.requestId} held it with ${grant.token} until ${seconds(grant.countedUntil)}`,
        )
      if (later === null || grant.answeredAt < later.answeredAt) later = grant
    }
  }
  return found
}

/** S4: a request is granted at most once, regardless of retries and of the nodes they go to. */
function grantedTwice(history: readonly Grant[]): string[] {
  const tokens = new Map<string, number>()
  return history.flatMap(({ requestId, token }) => {
    const first = tokens.get(requestId) ?? token
    tokens.set(requestId, first)
    return first === token ? [] : [`S4: request ${requestId} was granted with ${first} and with ${token}`]
  })
}

/** S2: no token is given twice, and a request that began after a grant gets a higher token. */
function tokensOutOfOrder(history: readonly Grant[]): string[] {
  const found: string[] = []
  const requests = new Map<number, string>()
  for (const { token, requestId } of history) {
    if ((requests.get(token) ?? requestId) !== requestId)
      found.push(`S2: ${token} was given to ${requests.get(token)} and ${requestId}`)
    requests.set(token, requestId)
  }
  let greatest = 0
  let position = 0
  const answered = history.toSorted((a, b) => a.answeredAt - b.answeredAt)
  for (const { sentAt, token } of history.toSorted((a, b) => a.sentAt - b.sentAt)) {
    for (; (answered[position]?.answeredAt ?? Infinity) < sentAt; position++)
      greatest = Math.max(greatest, answered[position]?.token ?? 0)
    if (token <= greatest) found.push(`S2: ${token} was given for a request that began after ${greatest} was`)
  }
  return found
}

/** S3, S5: no grant is reported as ended before its lease has expired. */
function lostGrants(history: readonly Grant[]): string[] {
  return history.flatMap(({ lock, token, lostAs }) =>
    lostAs === null ? [] : [`S3, S5: ${lock} was granted with ${token}, and its holder was told too early: ${lostAs}`],
  )
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(3)} s`
}
