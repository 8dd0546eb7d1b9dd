// Lets `npm test` run a part of an expensive test. The `full-counts` suite of the release tier repeats every
// file that calls `runCount`.

/** Returns a fifth of `full` in the quick tier, rounded up, and `full` everywhere else. */
export function runCount(full: number): number {
  return process.env['TEST_RUNS'] === 'reduced' ? Math.ceil(full / 5) : full
}
