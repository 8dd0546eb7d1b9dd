// The part of the HTTP contract (api.ts) by which a holder changes its metadata.
import { closed, Metadata, Token } from './fields.ts'
import { Type } from './schema.ts'

const Revision = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'higher than any before with this token, so that a late call cannot undo a newer one; default: the next',
})

export const ProclaimBody = Type.Object({ token: Token, metadata: Metadata, revision: Type.Optional(Revision) }, closed)
export const Proclaimed = Type.Object({ lock: Type.String(), token: Token, revision: Revision })
