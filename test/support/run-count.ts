// Lets CI run a part of an expensive test. The release tier and the hunt use the full counts.

/** Returns a fifth of `full`, rounded up, in the in-process suites of CI, and `full` everywhere else. */
export function runCount(full: number): number {
  return process.env['TEST_RUNS'] === 'reduced' ? Math.ceil(full / 5) : full
}
