// The results that differ from those of a release on purpose. Only a wrong result may change, so every entry says what
// was wrong. The upgrade notes in the changelog must list it too.

export interface Correction {
  /** The releases that have the wrong result. */
  readonly releases: readonly string[]
  readonly scenario: string
  readonly reason: string
  /** The differences, exactly as the comparison reports them. */
  readonly changes: readonly string[]
}

export const corrections: readonly Correction[] = [
  {
    releases: ['0.4.0'],
    scenario: 'jobs',
    reason: 'A job that has not run yet is not an error, and was none before 0.4.0.',
    changes: [
      'holdfast runs missing --json | code: 117 -> 0',
      'holdfast runs missing --json | error: object -> undefined',
    ],
  },
  {
    releases: ['0.4.0'],
    scenario: 'cluster',
    reason: 'The documented migration to access control stalled if it waited for `status` after each restart.',
    changes: [
      'holdfast status # report and open | code: 120 -> 0',
      'holdfast status # report and require | code: 120 -> 0',
    ],
  },
  {
    releases: ['0.4.0'],
    scenario: 'node',
    reason: 'The value was renamed together with a label for people, which broke the scripts that read it.',
    changes: [
      'as anonymous holdfast status --json | output.nodes.0.why: "denied" -> "refused"',
      'as anonymous holdfast top --once --json | output.nodes.0.why: "denied" -> "refused"',
    ],
  },
  {
    releases: ['0.3.0'],
    scenario: 'cluster',
    reason: 'A cluster was reported as healthy although some of its nodes could accept a revoked key.',
    changes: ['holdfast status # different access files | code: 0 -> 120'],
  },
  {
    releases: ['0.4.0'],
    scenario: 'processes',
    reason: 'Leftover processes were stopped at once, so a job could succeed with a truncated output file.',
    changes: [
      'python # a compressor is left behind | output.isComplete: false -> true',
      'python # a tunnel is left behind | output.handover: "under 8 s" -> "8 s or more"',
    ],
  },
  {
    releases: ['0.4.0'],
    scenario: 'processes',
    reason: 'An interrupted CLI exited with a code instead of ending by the signal, so bash went on after Ctrl-C.',
    changes: [
      'python # SIGINT | output.ending: 130 -> "SIGINT"',
      'python # SIGTERM | output.ending: 143 -> "SIGTERM"',
      'python # SIGHUP | output.ending: 129 -> "SIGHUP"',
      'python # SIGTERM to elect | output.ending: 143 -> "SIGTERM"',
      'python # SIGTERM to a job that then exits with 0 | output.ending: 143 -> "SIGTERM"',
    ],
  },
  {
    releases: ['0.4.0'],
    scenario: 'processes',
    reason: 'At a terminal, the command had its own session, and so could not prompt for a password.',
    changes: [
      'python # a password prompt at a terminal | output.canPrompt: false -> true',
      'python # kill 0 at a terminal | output.caller: 3 -> "SIGTERM"',
    ],
  },
  {
    releases: ['0.4.0'],
    scenario: 'processes',
    reason: 'A reload signal killed the workers of the server that handled it.',
    changes: [
      'python # a server reloads | output.keepsWorker: false -> true',
      'python # a server behind a wrapper reloads | output.keepsWorker: false -> true',
      'python # a server behind a wrapper reloads | output.reloads: true -> false',
    ],
  },
  {
    releases: ['0.6.0'],
    scenario: 'processes',
    reason: 'A reload signal also went to the programs of a script, and ended those whose handler only cleans up.',
    changes: ['python # a server behind a wrapper reloads | output.reloads: true -> false'],
  },
  {
    releases: ['0.4.0'],
    scenario: 'python',
    reason: '`if client.try_lock(name):` was always true, so its work ran without the lock.',
    changes: ['python # try_lock is tested before it is entered | output.raised: null -> "TypeError"'],
  },
  {
    releases: ['1.3.0'],
    scenario: 'python',
    reason: 'A block or a branch ran without the lock that it named.',
    changes: [
      'python # try_lock meets a busy lock | output.block: "ran" -> "skipped"',
      'python # lock is tested before it is entered | output.condition: "True" -> "TypeError"',
    ],
  },
  {
    releases: ['1.3.0'],
    scenario: 'python',
    reason: 'Closing handed over a lock whose holder could still be working.',
    changes: ['python # a client closes while a lock from acquire is held | output.holders: 0 -> 1'],
  },
  {
    releases: ['1.3.0'],
    scenario: 'python',
    reason: 'A shutdown made another replica repeat a run whose work had finished.',
    changes: ['python # a client closes during a scheduled run | output.isInterrupted: true -> false'],
  },
  {
    releases: ['1.3.0'],
    scenario: 'python',
    reason: 'Two schedules of one name each lost the runs that the other executed.',
    changes: ['python # a client gets a second schedule of one job | output.raised: null -> "ValueError"'],
  },
  {
    releases: ['1.3.0'],
    scenario: 'python',
    reason: 'A run was done although its work had never executed, or could still fail.',
    changes: [
      'python # the work of a run returns a generator | output.raised: null -> "TypeError"',
      'python # the work of a run releases its lock | output.raised: null -> "RuntimeError"',
    ],
  },
  {
    releases: ['0.4.0', '0.6.0'],
    scenario: 'python',
    reason: 'An asyncio lock passed on while a thread of another task could still be doing its work.',
    changes: [
      'python # an asyncio leader closes its client while an unrelated task waits in a thread | output.handover: "under 8 s" -> "8 s or more"',
    ],
  },
]
