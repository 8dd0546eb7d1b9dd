// Mutants of partition groups, and of the cron dialect.
import type { Mutant } from './mutant.ts'

const unseen = 'simulated clients do not use this part of the client library'

function mutantsOf(
  file: string,
  { breaks, tests }: Pick<Mutant, 'breaks'> & { readonly tests: readonly string[] },
  edits: Readonly<Record<string, readonly [find: string, put: string]>>,
): readonly Mutant[] {
  return Object.entries(edits).map(([name, [find, put]]) => ({
    name,
    breaks,
    tests,
    unseen,
    edits: [{ file, find, put }],
  }))
}

const ofGroups = {
  breaks: 'a guarantee of partitions',
  tests: ['client/partitions/membership', 'testing/partitions', 'testing/partitions-property'],
}

export const partitionMutants: readonly Mutant[] = [
  ...mutantsOf(
    'src/client/partitions/assignment.ts',
    { ...ofGroups, tests: ['client/partitions/assignment'] },
    {
      'partitions: the larger shares ignore the current holders': ['hasMore(b) - hasMore(a)', '0'],
      'partitions: the larger shares change during a rebalancing': [
        'Number(member.held.length > even)',
        'member.held.length',
      ],
      "partitions: a worker's maximum is ignored": ['member.max > left / uncapped.size', 'true'],
    },
  ),
  ...mutantsOf('src/client/partitions/group.ts', ofGroups, {
    'partitions: workers with different lists balance with each other': ['!dissenters.has(id)', 'true'],
    'partitions: the order of a list matters': ['[...partitions.keys()].sort()', '[...partitions.keys()]'],
  }),
  ...mutantsOf('src/client/partitions/membership.ts', ofGroups, {
    'partitions: a lock is released before its work has returned': [
      'await this.#workOnce(claim, lock)',
      'await Promise.race([this.#workOnce(claim, lock), new Promise((resolve) => listenTo(lock.signal, resolve))])',
    ],
    'partitions: failed work is restarted without backoff': ['Math.min(failures, retryDoublingsMax)', '0'],
    'partitions: a worker joins again while its old work is running': ['await Promise.all(this.#pending)', ''],
    'partitions: a revoked partition is not acquired again': ['this.#claim(name, failuresNow)', 'void 0'],
    'partitions: a withdrawn grant causes a new request': [
      'this.state.holderOf(name)?.session === this.session.id',
      'false',
    ],
    'partitions: a membership ends at the maximum hold time': ['maxHoldMs: 0, ', ''],
    'partitions: a worker gives a partition up because of an outdated assignment': [
      'lock !== null && lock.token !== this.state.holderOf(name)?.token',
      'false',
    ],
  }),
  ...mutantsOf(
    'src/client/jobs/cron.ts',
    { breaks: 'the cron dialect', tests: ['client/jobs/cron'] },
    {
      'cron: the six fields of AWS start with the second': ['rejectAws(cron, fields);', ''],
      'cron: a day field with a step is combined with OR': ['domAndDow: needsBothDays(fields)', 'domAndDow: false'],
      'cron: a run in a gap that ends at midnight is skipped': ['local >= midnight - gapMs', 'false'],
    },
  ),
]
