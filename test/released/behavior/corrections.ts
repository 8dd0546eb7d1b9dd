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
]
