// What a test says of identities and certificates. Apart from keyring.ts, whose types name packages that users do not have.
import type { IdentityEntry } from '../access/access-file.ts'

/** Rights and limit, as in the access file. */
export type TestIdentity = Omit<IdentityEntry, 'keys' | 'subjects'>

/** What all nodes of a test cluster show to their clients, in PEM. */
export interface TestCertificate {
  readonly cert: string | Uint8Array
  readonly key: string | Uint8Array
}
