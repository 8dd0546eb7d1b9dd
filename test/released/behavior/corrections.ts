// The results that differ from those of the latest release on purpose. Every entry says what was wrong with the old
// result. The upgrade notes in the changelog must list it too.

export interface Correction {
  readonly scenario: string
  readonly reason: string
  /** The differences, exactly as the comparison reports them. */
  readonly changes: readonly string[]
}

export const corrections: readonly Correction[] = [
  {
    scenario: 'python',
    reason: 'A block or a branch ran without the lock that it named.',
    changes: [
      'python # try_lock meets a busy lock | output.block: "ran" -> "skipped"',
      'python # lock is tested before it is entered | output.condition: "True" -> "TypeError"',
    ],
  },
  {
    scenario: 'python',
    reason: 'Closing handed over a lock whose holder could still be working.',
    changes: ['python # a client closes while a lock from acquire is held | output.holders: 0 -> 1'],
  },
  {
    scenario: 'python',
    reason: 'A shutdown made another replica repeat a run whose work had finished.',
    changes: ['python # a client closes during a scheduled run | output.isInterrupted: true -> false'],
  },
  {
    scenario: 'python',
    reason: 'Two schedules of one name each lost the runs that the other executed.',
    changes: ['python # a client gets a second schedule of one job | output.raised: null -> "ValueError"'],
  },
  {
    scenario: 'python',
    reason: 'A run was done although its work had never executed, or could still fail.',
    changes: [
      'python # the work of a run returns a generator | output.raised: null -> "TypeError"',
      'python # the work of a run releases its lock | output.raised: null -> "RuntimeError"',
    ],
  },
]
