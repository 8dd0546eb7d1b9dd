import type { LockName } from '../../base/ids.ts'
import type { Selection } from '../../lockfsm/present.ts'

export interface Topic<Member> {
  readonly selection: Selection
  /** Listeners that have been sent all events and wait for the next one. */
  readonly idle: Set<Member>
  members: number
  /** The topic has no events after this index. */
  lastIndex: number
}

/**
 * Indexes listeners by lock name or prefix. Listeners with the same selection form a topic. An event costs one lookup
 * for its lock name and one per distinct prefix length, regardless of the number of topics.
 */
export class Topics<Member> {
  /** Keyed by prefix length (`Infinity` for exact names), then by prefix. */
  readonly #byLength = new Map<number, Map<string, Topic<Member>>>()

  /** `applied` is the index of the last applied entry. */
  join(selection: Selection, applied: number): Topic<Member> {
    const { length, text } = keyOf(selection)
    const topics = this.#byLength.get(length) ?? new Map<string, Topic<Member>>()
    const topic = topics.get(text) ?? { selection, idle: new Set(), members: 0, lastIndex: applied }
    this.#byLength.set(length, topics.set(text, topic))
    topic.members++
    return topic
  }

  leave(topic: Topic<Member>, member: Member): void {
    topic.idle.delete(member)
    if (--topic.members > 0) return
    const { length, text } = keyOf(topic.selection)
    const topics = this.#byLength.get(length)
    topics?.delete(text)
    if (topics?.size === 0) this.#byLength.delete(length)
  }

  /** Records that entry `index` has an event for `lock`, and calls `wake` for the idle listeners of matching topics. */
  touch(lock: LockName, index: number, wake: (member: Member) => void): void {
    for (const [length, topics] of this.#byLength) {
      const topic = topics.get(lock.slice(0, length))
      if (topic === undefined || topic.lastIndex === index) continue
      topic.lastIndex = index
      for (const member of topic.idle) wake(member)
    }
  }
}

function keyOf(selection: Selection): { length: number; text: string } {
  if ('lock' in selection) return { length: Infinity, text: selection.lock }
  return { length: selection.prefix.length, text: selection.prefix }
}
