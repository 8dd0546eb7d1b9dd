// Remembers the locks that each session has held or waited for, because a reader of such a lock may see the session's name.
// Past requests count too: a stale read can still show them, and the name has not changed since.
import type { LockState } from '../../../../src/lockfsm/state/state.ts'

export class SessionLocks {
  readonly #locksByName = new Map<string | null, Set<string>>()

  /** Call it after every command. */
  observe({ sessions }: LockState): void {
    for (const { name, requests } of sessions.values()) {
      // A multi-lock waits as one request.
      const locks = [...requests.values()].flatMap(({ lock, options }) => [lock.name, ...(options.others ?? [])])
      this.#locksByName.set(name, new Set([...this.of(name), ...locks]))
    }
  }

  of(sessionName: string | null): readonly string[] {
    return [...(this.#locksByName.get(sessionName) ?? [])]
  }
}
