// The public types for a test cluster's identities and certificate. They are separate from keyring.ts, whose types
// refer to packages that users have not installed.
import type { IdentityEntry } from '../access/access-file.ts'

/** An identity's permissions and quota, as in the access file. */
export type TestIdentity = Omit<IdentityEntry, 'keys' | 'subjects'>

/** The PEM certificate and private key with which all nodes of a test cluster serve their clients. */
export interface TestCertificate {
  readonly cert: string | Uint8Array
  readonly key: string | Uint8Array
}
