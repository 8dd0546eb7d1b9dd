// The metrics of usage per identity. They are built for each scrape, because what they show depends on the caller.
import { Gauge, Registry } from '@prometheus-io/client'

interface UsageSample {
  readonly identity: string
  readonly resource: string
  readonly used: number
  readonly quota: number | null
}

export function usageMetricsText(samples: readonly UsageSample[]): Promise<string> {
  const registry = new Registry()
  const gauge = (name: string, help: string): Gauge<'identity' | 'resource'> =>
    new Gauge({ name: `holdfast_${name}`, help, labelNames: ['identity', 'resource'], registers: [registry] })
  const usage = gauge(
    'identity_usage',
    'How much of a resource an identity uses. Without `read` on `*`, only the identity nearest to its quota is shown ' +
      'for each resource, as `(hidden)`.',
  )
  const quotas = gauge(
    'identity_quota',
    'The usage at which new work is rejected, given what the other identities use.',
  )
  for (const { identity, resource, used, quota } of samples) {
    usage.set({ identity, resource }, used)
    quotas.set({ identity, resource }, quota ?? Infinity)
  }
  return registry.metrics()
}

/** Keeps the fullest quota of each resource, without its name. That is enough for an alert, and reveals no tenant. */
export function anonymize(samples: readonly UsageSample[]): readonly UsageSample[] {
  const fraction = ({ used, quota }: UsageSample): number => used / (quota ?? Infinity)
  const fullestLast = samples.toSorted((a, b) => fraction(a) - fraction(b))
  return [...new Map(fullestLast.map((each) => [each.resource, { ...each, identity: '(hidden)' }])).values()]
}
