// Shows how work is spread over the turns of the event loop.
import type { ManualHost } from '../../support/node/manual-host.ts'

/** Runs the deferred work of `host`, and returns the value of `sample` before each turn and after the last one. */
export function sampleTurns(host: ManualHost, sample: () => number): number[] {
  const samples = [sample()]
  const defer = host.defer.bind(host)
  // A slice defers the next one when it ends.
  host.defer = (run) => {
    samples.push(sample())
    defer(run)
  }
  host.settle()
  return [...samples, sample()]
}
