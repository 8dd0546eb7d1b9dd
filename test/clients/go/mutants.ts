// Deliberate defects in the Go client, each with the conformance cell that must find it.
import type { ClientMutant } from '../conformance/client-mutants.ts'

type GoMutant = Omit<ClientMutant, 'client'>

const mutant = (
  name: string,
  fault: GoMutant['fault'],
  ...edits: [file: string, find: string, put: string][]
): GoMutant => ({
  name,
  fault,
  edits: edits.map(([file, find, put]) => ({ file, find, put })),
})

export const mutants: readonly GoMutant[] = [
  mutant(
    'stops its work only when asked',
    'outage longer than the TTL',
    ['watchdog.go', '\tl.watch()\n', ''],
    ['watchdog.go', 'l.remaining(now, lag) <= 0', 'false && l.remaining(now, lag) <= 0'],
    ['lock.go', ' || l.currentLoss() != nil {', ' {'],
    ['lock.go', 'revive the lock.\n\tl.check()', ''],
  ),
  mutant('has no safety margin', 'safety margin', ['grant.go', 'Sub(now) - l.margin()', 'Sub(now)']),
  mutant('counts a deadline from the arrival of the response', 'late response before an outage', [
    'attempt.go',
    'return report{resp: resp}',
    'resp.sentAt = t.now()\n\t\treturn report{resp: resp}',
  ]),
  mutant(
    'starts its work under an expired grant',
    'grant that expires while the client is paused',
    ['acquire.go', 'if c.now().Before(g.lease.renewAt) {', 'if true {'],
    ['acquire.go', 'remaining(a.client.now()) <= 0', 'ttl < 0'],
    ['attempt.go', 'poll+a.claim.patience', 'poll+time.Hour'],
    ['attempt.go', 'poll+attemptTimeout', 'time.Hour'],
  ),
  mutant('derives the next renewal from a capped deadline', 'renewals under a maximum hold time', [
    'grant.go',
    'resp.sentAt.Add(resp.RenewIn.duration())',
    'l.deadline.Add(-l.ttl * 2 / 3)',
  ]),
  mutant('gives all its requests one ID', 'two callers of one client', [
    'acquire.go',
    'rand.Text()',
    'fmt.Sprint("one-id-for-all-", len(rand.Text()))',
  ]),
  mutant('truncates tokens to 52 bits', 'tokens above 32 bits', [
    'lock.go',
    'return l.grant.token',
    'return l.grant.token % (1 << 52)',
  ]),
  mutant('does not escape a percent sign in a name', 'reserved characters in a name', [
    'acquire.go',
    'url.PathEscape(name)',
    'strings.ReplaceAll(url.PathEscape(name), "%25", "%")',
  ]),
  mutant('does not retry a 5xx', '503 responses', ['attempt.go', ' && status < http.StatusInternalServerError', '']),
  mutant('does not withdraw a request in doubt', 'rejected retry of an acquire that took effect', [
    'acquire.go',
    ' || acquire.isInDoubt()',
    '',
  ]),
  mutant('does not confirm the grant of a run', 'grant that never arrives', ['work.go', 'Confirm: true, ', '']),
  mutant('takes its own retried release for a loss', 'lost response to a release', [
    'lock.go',
    ' && !release.isInDoubt()',
    '',
  ]),
  mutant('repeats work whose release failed', 'outage during release', [
    'lock.go',
    'if hasRunOut &&',
    'if false && hasRunOut &&',
  ]),
  mutant('gives up a lock when its key is denied', 'renewals with a rejected key', [
    'lock.go',
    '; rejection.Code == "token_stale" || rejection.endsSession() {',
    '; rejection.Code != "" {',
  ]),
  mutant('does not fail over', 'one of two nodes is down', ['call.go', 'pick(c.tried)', 'pick(nil)']),
  mutant('abandons a late attempt', 'slow cluster', [
    'attempt.go',
    'poll+attemptTimeout',
    'poll+a.claim.patience+time.Second/10',
  ]),
  mutant('retries on pooled connections', 'hung node behind a balancer, while holding', [
    'pool.go',
    'p.trusted, p.suspect = nil, append(p.suspect, p.trusted...)',
    '',
  ]),
  mutant(
    'trusts a silent long poll',
    'hung node behind a balancer, while waiting',
    ['acquire.go', 'longPoll = 3', 'longPoll = 50'],
    ['acquire.go', 'return firstPoll', 'return longPoll'],
  ),
  mutant('waits long for a silent attempt', 'several silent attempts in a row', [
    'attempt.go',
    'poll+a.claim.patience',
    'poll+3*a.claim.patience',
  ]),
  mutant('ignores Retry-After', 'own waiters behind a rate limit', ['call.go', 'c.throttle.wait(ctx)', '']),
  mutant('ends a campaign despite RetryDenied', 'key that arrives late', [
    'supervisor.go',
    'o.retryDenied && ',
    'false && ',
  ]),
  mutant('leaves a lost lock to expire', 'release of a lost lock', ['lock.go', 'isFirst && loss', 'false && loss']),
  mutant('keeps its locks in a new cluster', 'replaced cluster', ['grant.go', 'cluster:      resp.cluster,', '']),
  mutant('names no cluster in its requests', 'release in a replaced cluster', [
    'conn.go',
    'if r.cluster != "" {',
    'if false {',
  ]),
  mutant('releases the lock of running work when it closes', 'closed', [
    'lock.go',
    '\tl.startWatching()\n',
    '\tl.startWatching()\n\tcontext.AfterFunc(c.open, func() { _ = l.finish(nil) })\n',
  ]),
  mutant('starts a partition beside its hung work', 'partitions: work hangs', [
    'heartbeat.go',
    'claim); isRunning {',
    'claim); isRunning && false {',
  ]),
  mutant('closes a lost session before its work has returned', 'partitions: release of a lost session', [
    'heartbeat.go',
    's.works.Wait()',
    '',
  ]),
]
