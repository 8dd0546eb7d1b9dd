// Masks enum values that a caller may not know. A caller states the cluster version whose values it knows in the header
// `Holdfast-Api` (default 1), and receives the closest older value in place of a newer one. A second field beside each
// masked field always has the real value.
import type { IncomingHttpHeaders } from 'node:http'
import type { EndedBy, HolderMode, Mode } from '../base/enums.ts'

export const callerHeader = 'holdfast-api'

type Word = HolderMode | EndedBy

const laterWords: Readonly<Partial<Record<Word, { readonly since: number; readonly before: Word }>>> = {
  resting: { since: 2, before: 'exclusive' },
  shared: { since: 3, before: 'exclusive' },
  permits: { since: 3, before: 'exclusive' },
  broken: { since: 4, before: 'unknown' },
  max_hold: { since: 4, before: 'expired' },
  revoked: { since: 5, before: 'broken' },
}

/** The response fields for a mode. */
export function modeFields<Value extends HolderMode>(
  headers: IncomingHttpHeaders,
  mode: Value,
): { mode: Value | Mode; actualMode: Value } {
  return { mode: mask(headers, mode), actualMode: mode }
}

/** The response fields for the way in which a grant ended. */
export function endedByFields(
  headers: IncomingHttpHeaders,
  endedBy: EndedBy,
): { endedBy: EndedBy; actualEndedBy: EndedBy } {
  return { endedBy: mask(headers, endedBy), actualEndedBy: endedBy }
}

function mask<Value extends HolderMode>(headers: IncomingHttpHeaders, value: Value): Value | Mode
function mask(headers: IncomingHttpHeaders, value: EndedBy): EndedBy
function mask(headers: IncomingHttpHeaders, value: Word): Word
function mask(headers: IncomingHttpHeaders, value: Word): Word {
  const later = laterWords[value]
  return later === undefined || Number(headers[callerHeader] ?? 1) >= later.since ? value : mask(headers, later.before)
}
