// A map keyed by (index, term), which identifies a log entry across members. It nests integer-keyed maps, because
// building a string key for every lookup would be half the cost of the checks that run after each turn.
import type { Index, Term } from '../../../../src/base/ids.ts'

interface EntryId {
  readonly index: Index
  readonly term: Term
}

export class EntryMap<Value> {
  readonly #terms = new Map<Term, Map<Index, Value>>()

  get({ index, term }: EntryId): Value | undefined {
    return this.#terms.get(term)?.get(index)
  }

  set({ index, term }: EntryId, value: Value): void {
    const ofTerm = this.#terms.get(term)
    if (ofTerm === undefined) this.#terms.set(term, new Map([[index, value]]))
    else ofTerm.set(index, value)
  }
}
