// Words that a later version has brought into a closed set, such as a new mode of a holder. A program written before
// does not expect them, so a caller gets them only if it says that it knows them; any other reads the nearest word that
// it knows. It says so in the header `Holdfast-Api`, with the cluster version whose words it knows. Without the header
// that is 1.
import type { IncomingHttpHeaders } from 'node:http'
import type { EndedBy, HolderMode, Mode } from '../words.ts'

export const callerHeader = 'holdfast-api'

type Word = HolderMode | EndedBy

const laterWords: Readonly<
  Partial<Record<Word, { readonly since: number; readonly before: 'exclusive' | 'unknown' | 'expired' }>>
> = {
  resting: { since: 2, before: 'exclusive' },
  shared: { since: 3, before: 'exclusive' },
  permits: { since: 3, before: 'exclusive' },
  broken: { since: 4, before: 'unknown' },
  max_hold: { since: 4, before: 'expired' },
}

/** `word` as the caller can read it. */
export function wordFor(headers: IncomingHttpHeaders, word: Mode): Mode
export function wordFor(headers: IncomingHttpHeaders, word: HolderMode): HolderMode
export function wordFor(headers: IncomingHttpHeaders, word: EndedBy): EndedBy
export function wordFor(headers: IncomingHttpHeaders, word: Word): Word {
  const later = laterWords[word]
  return later === undefined || Number(headers[callerHeader] ?? 1) >= later.since ? word : later.before
}
