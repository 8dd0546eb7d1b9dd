import type { Holder } from './held-leases.ts'
import type { Members } from './members.ts'

/** Returns the holder of a lock, or the one with `token` if given. Rejects if there is no such holder. */
export async function readHolder(
  members: Members,
  { lock, token }: { readonly lock: string; readonly token: number | null },
): Promise<Holder> {
  const url = `/v1/locks/${encodeURIComponent(lock)}`
  const { status, body } = await members.request(
    token === null ? { method: 'GET', url } : { method: 'POST', url: `${url}/check`, payload: { token } },
  )
  if (status !== 200) throw unexpected(status, body)
  const holder = holdersIn(body).find((held) => token === null || held.token === token)
  if (holder === undefined) throw new Error(`lock ${lock} is not held${token === null ? '' : ` under token ${token}`}`)
  return { lock, ...holder }
}

/** Releases the holder's lock, or closes its session. It is idempotent, and succeeds if the grant has already ended. */
export async function endHold(members: Members, { lock, token, session }: Holder): Promise<void> {
  const { status, body } =
    session === null
      ? await members.request({
          method: 'POST',
          url: `/v1/locks/${encodeURIComponent(lock)}/release`,
          // With `once`, the run must not count as done when its holder loses the lock.
          payload: { token, outcome: 'failed' },
        })
      : await members.request({ method: 'DELETE', url: `/v1/sessions/${encodeURIComponent(session)}` })
  if (![200, 204, 412].includes(status)) throw unexpected(status, body)
}

/** Revokes or breaks only this grant, as an operator would. It is idempotent. */
export async function revokeOrBreak(
  members: Members,
  { lock, token }: Holder,
  { how, reason }: { readonly how: 'revoke' | 'break'; readonly reason: string | undefined },
): Promise<void> {
  const url = `/v1/locks/${encodeURIComponent(lock)}/${how}`
  const { status, body } = await members.request({ method: 'POST', url, payload: { token, reason } })
  if (status !== 200 && status !== 412) throw unexpected(status, body)
}

function unexpected(status: number, body: unknown): Error {
  return new Error(`the cluster answered ${status} ${JSON.stringify(body)}`)
}

function holdersIn(body: unknown): Omit<Holder, 'lock'>[] {
  const holders = isRecord(body) && Array.isArray(body['holders']) ? body['holders'] : []
  return holders.flatMap((holder: unknown) => {
    if (!isRecord(holder) || typeof holder['token'] !== 'number') return []
    const session = holder['session']
    return [{ token: holder['token'], session: typeof session === 'string' ? session : null }]
  })
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}
