// Finds those who listen to a lock. All who have selected the same form a topic. An event costs one look-up for its name
// and one for each length of a prefix, however many topics there are.
import type { LockName } from '../../base/ids.ts'
import type { Selection } from '../../lockfsm/present.ts'

export interface Topic<Member> {
  readonly selection: Selection
  /** Members that have been sent everything, and wait for the next event. */
  readonly idle: Set<Member>
  members: number
  /** No later entry has an event for it. */
  lastIndex: number
}

export class Topics<Member> {
  /** By the length of the prefix, which is `Infinity` for whole names; then by the prefix. */
  readonly #byLength = new Map<number, Map<string, Topic<Member>>>()

  /** `applied`: the last entry so far. */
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

  /** The entry at `index` has an event of this lock. `wake` is called for the idle members that it concerns. */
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
