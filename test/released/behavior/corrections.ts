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
    scenario: 'locks',
    reason: "A script could take the holder's token in a rejection for its own.",
    changes: [
      'POST /v1/locks/b/acquire {} | output.holders.0.token: 6 -> undefined',
      'POST /v1/locks/b/acquire {"waitMs":10} | output.holders.0.token: 6 -> undefined',
      'POST /v1/locks/semaphore/acquire {"mode":"permits","limit":3,"permits":2} | output.holders.0.token: 12 -> undefined',
      'POST /v1/locks/acquire {"locks":["e","f"]} | output.holders.0.token: 14 -> undefined',
    ],
  },
  {
    scenario: 'locks',
    reason: 'Closing a session handed over locks under running work. A revoked session counts until it expires.',
    changes: [
      'holdfast close-sessions $session --json | output.closed: 1 -> 0',
      'holdfast whoami --json | output.used: 4 -> 5',
      'GET /v1/access | output.used: 4 -> 5',
    ],
  },
  {
    scenario: 'jobs',
    reason: "A script could take the run's token in a rejection for its own.",
    changes: [
      'POST /v1/locks/backup/acquire {"once":"monday"} | output.run.token: 1 -> undefined',
      'POST /v1/locks/backup/acquire {"once":"tuesday","maxAttempts":1} | output.run.token: 2 -> undefined',
    ],
  },
  {
    scenario: 'processes',
    reason: 'The CLI stopped the unfinished work of a command that had succeeded, and a scheduled run at a shutdown.',
    changes: [
      'python # a slow upload is left behind | output.isComplete: false -> true',
      'python # a compressor is left behind by elect | output.isComplete: false -> true',
      'python # SIGTERM to a scheduler | output.isComplete: false -> true',
    ],
  },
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
