// The identities of a test cluster, each with one access key. All nodes share one in-memory access file.
import { checkAccessFile } from '../access/access-file.ts'
import type { AccessFile, IdentityEntry } from '../access/access-file.ts'
import { Access } from '../access/access.ts'
import { createKey } from '../access/access-keys.ts'
import type { TestIdentity } from './test-identity.ts'

/** The administrator identity that `TestCluster` uses for its own requests. */
const adminIdentity = 'holdfast:testing'

export class Keyring {
  readonly access: Access
  readonly #identities = new Map<string, { readonly key: string; entry: IdentityEntry }>()

  /** Throws if an identity's permissions are invalid. */
  constructor(identities: Readonly<Record<string, TestIdentity>>, now: () => number) {
    for (const [name, permissions] of Object.entries({ ...identities, [adminIdentity]: { administer: true } })) {
      const { key, ...hashed } = createKey()
      this.#identities.set(name, { key, entry: { ...permissions, keys: [hashed] } })
    }
    this.access = new Access('require', this.#file(), { directory: '.', now, report: () => {} })
  }

  get ownKey(): string {
    return this.keyOf(adminIdentity)
  }

  keyOf(identity: string): string {
    return this.#known(identity).key
  }

  revoke(identity: string): void {
    const known = this.#known(identity)
    known.entry = { ...known.entry, keys: (known.entry.keys ?? []).map((key) => ({ ...key, revoked: true })) }
    this.access.update(this.#file())
  }

  #known(identity: string) {
    const known = this.#identities.get(identity)
    if (known === undefined)
      throw new Error(`${identity} is not an identity of this cluster: add it to the option \`identities\``)
    return known
  }

  #file(): AccessFile {
    return checkAccessFile({
      identities: Object.fromEntries([...this.#identities].map(([name, { entry }]) => [name, entry])),
    })
  }
}
