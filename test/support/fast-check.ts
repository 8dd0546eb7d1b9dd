// fast-check, configured for repeatable results. Every property uses the seed in PROPERTY_SEED, or 1, so it draws the
// same values whichever tests ran before it. A hunt (test/search/hunt) sets fresh seeds.
import * as fc from 'fast-check'

export const propertySeed = Number(process.env['PROPERTY_SEED'] || 1)
if (!Number.isInteger(propertySeed)) throw new Error('PROPERTY_SEED must be an integer')

fc.configureGlobal({ seed: propertySeed })
/** How long a failing property may shrink. A property with slow runs can raise it. */
export const shrinking = { limitMs: 20_000 }
const realNow = performance.now.bind(performance)
fc.installGlobalPlugin((...args: Parameters<fc.Plugin<unknown>>) => limitShrinking(shrinking.limitMs, realNow)(...args))

/** The seeds for a property whose test also asserts that the values reach certain cases, as those of `proven` do. */
export function seedsWith(proven: number): ReadonlySet<number> {
  return new Set([proven, propertySeed])
}

/**
 * Stops shrinking `limitMs` after the first failure, and reports the smallest counterexample so far. The time limits of
 * fast-check would also cut short a passing property on a slow machine.
 */
export function limitShrinking(limitMs: number, now: () => number): fc.Plugin<unknown> {
  return () => {
    let deadline = Infinity
    const startOnFailure = <Result>(result: Result): Result => {
      if (result !== null && !fc.PreconditionFailure.isFailure(result)) deadline = Math.min(deadline, now() + limitMs)
      return result
    }
    return {
      decorateRun: (run) => (value, context) => {
        if (now() >= deadline) return new fc.PreconditionFailure(true)
        const result = run(value, context)
        return result instanceof Promise ? result.then(startOnFailure) : startOnFailure(result)
      },
    }
  }
}

/** Runs a property, and returns its result instead of throwing it. */
export async function checkProperty<Values>(
  property: fc.Property<Values>,
  { plugins = [], ...parameters }: fc.Parameters<Values> = {},
): Promise<fc.RunDetails<Values>> {
  const { promise, resolve } = Promise.withResolvers<fc.RunDetails<Values>>()
  const reporter: fc.Plugin<Values> = () => ({ onAllRunsComplete: resolve })
  // The default plugin is the reporter that throws.
  await fc.assert(property, { ...parameters, plugins: [...plugins, reporter], noDefaultPlugins: true })
  return promise
}

export { fc }
