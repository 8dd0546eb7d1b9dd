// A one-member cluster with access control, and a key for each identity that a test names.
import type { Test } from 'tap'
import type { AccessFile, IdentityEntry } from '../../../src/access/access-file.ts'
import { Access } from '../../../src/access/access.ts'
import type { AccessMode } from '../../../src/access/flags.ts'
import { createKey } from '../../../src/access/access-keys.ts'
import type { ServerOptions } from '../../../src/http/server.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { Limits } from '../../../src/lockfsm/state/state.ts'
import { oldestServedVersion } from '../../../src/lockfsm/state/version.ts'
import type { AuditEvent } from '../../../src/service/auth/audit.ts'
import { ask, eventually, lockPath } from './calling.ts'
import type { Asked } from './calling.ts'
import { createNode, serve } from './one-member.ts'

interface Options extends Pick<AccessFile, 'issuers'>, Pick<ServerOptions, 'tls'> {
  readonly mode?: AccessMode
  readonly now?: () => number
  readonly limits?: Partial<Limits>
}

export async function startGuarded<Name extends string>(
  t: Test,
  given: Readonly<Record<Name, IdentityEntry>>,
  { mode = 'require', issuers = {}, now = Date.now, tls, limits }: Options = {},
) {
  const keys = {} as Record<Name, string>
  const identities = {} as Record<Name, IdentityEntry>
  for (const name of Object.keys(given) as Name[]) {
    const { key, ...hashed } = createKey()
    keys[name] = key
    identities[name] = { ...given[name], keys: [hashed] }
  }
  const access = new Access(mode, { identities, issuers }, { directory: '.', now, report: () => {} })
  const acts: AuditEvent[] = []
  const node = createNode({ ...defaultLimits, ...limits })
  const app = await serve(node, undefined, null, { access, tls, audit: (line) => void acts.push(JSON.parse(line)) })
  node.start()
  t.teardown(async () => {
    await new Promise<void>((resolve) => node.stop(resolve))
    await app.close()
  })
  await eventually(
    () =>
      (node.replica?.fitness.canStartRequests === true && node.replica.table.version >= oldestServedVersion) || null,
  )

  /** Returns a client that sends this key or token, or none if it is null. */
  const using = (key: string | null) => {
    const headers = key === null ? {} : { authorization: `Bearer ${key}` }
    const call = (method: Asked['method'], url: string, body?: unknown) => ask(app, { method, url, body, headers })
    return {
      call,
      get: (url: string) => call('GET', url),
      lock: (verb: string, name: string, body?: unknown) => call('POST', lockPath(name, verb), body),
      openSession: async () => String((await call('POST', '/v1/sessions')).body.session),
    }
  }
  const change = (name: Name, changed: IdentityEntry): void => {
    identities[name] = { ...identities[name], ...changed }
    access.update({ identities, issuers })
  }
  return {
    ...{ app, node, access, acts, keys, using, change },
    as: (name: Name) => using(keys[name]),
    /** Revokes the identity's first key. */
    revoke: (name: Name) =>
      change(name, { keys: (identities[name].keys ?? []).map((key, at) => ({ ...key, revoked: at === 0 })) }),
    addKey: (name: Name): string => {
      const { key, ...hashed } = createKey()
      change(name, { keys: [...(identities[name].keys ?? []), hashed] })
      return key
    },
    untilWaiting: (count: number) => eventually(() => node.replica?.table.waiting === count || null),
  }
}
