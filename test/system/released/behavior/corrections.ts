// The results that differ from those of the latest release on purpose. Every entry says what was wrong with the old
// result. The upgrade notes in the changelog must list it too.

export interface Correction {
  readonly scenario: string
  readonly reason: string
  /** The differences, exactly as the comparison reports them. */
  readonly changes: readonly string[]
}

export const corrections: readonly Correction[] = []
