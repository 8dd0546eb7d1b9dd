// What a test says of an identity. Apart from keyring.ts, whose types name packages that users do not have.
import type { IdentityEntry } from '../access/access-file.ts'

/** Rights and limit, as in the access file. */
export type TestIdentity = Omit<IdentityEntry, 'keys' | 'subjects'>
