// Mutants of partition groups, and of the cron dialect.
import { mutantsOf } from './mutant.ts'
import type { Mutant } from './mutant.ts'

const ofGroups = {
  breaks: 'a guarantee of partitions',
  tests: [
    'client/partitions/membership',
    'testing/partitions',
    'testing/paused-partitions',
    'testing/partitions-property',
  ],
}

export const partitionMutants: readonly Mutant[] = [
  ...mutantsOf(
    'src/client/partitions/assignment.ts',
    { ...ofGroups, tests: ['client/partitions/assignment'] },
    {
      'partitions: the larger shares ignore the current holders': ['rankOf(a) - rankOf(b)', '0'],
      'partitions: the larger shares change during a rebalancing': ['Number(held.length <= even)', '-held.length'],
      "partitions: a worker's maximum is ignored": ['taker.max > left / uncapped.size', 'true'],
    },
  ),
  ...mutantsOf('src/client/partitions/group.ts', ofGroups, {
    'partitions: the order of a list matters': ['[...partitions.keys()].sort()', '[...partitions.keys()]'],
  }),
  ...mutantsOf('src/client/partitions/plan.ts', ofGroups, {
    'partitions: an unresponsive member keeps its share': ['!isUnresponsive(member, closedRound)', 'true'],
    'partitions: a restarted process takes another share': ['isNewest && ', 'false && '],
    'partitions: a host in a crash loop is not recognized': ['neighbors.length > 0', 'false'],
    'partitions: a standby takes an even share': ["member.status === 'standby'", 'false'],
    'partitions: nothing moves between lists': ['others.length === 0', 'true'],
    'partitions: small groups stay with the oldest members': ['drawsLots ? member.lot : undefined', 'undefined'],
  }),
  ...mutantsOf('src/client/partitions/claims.ts', ofGroups, {
    'partitions: a withdrawn grant causes a new request': ['state.holders.get(name)?.session === session.id', 'false'],
    'partitions: hung work is started a second time': ['workload.isRunning(name) || ', ''],
    'partitions: a worker gives a partition up because of an outdated plan': [
      'isListed && this.#isAheadOfEvents(claim)',
      'false',
    ],
  }),
  ...mutantsOf('src/client/partitions/workload.ts', ofGroups, {
    'partitions: a lock is released before its work has returned': [
      'void running.then(resolve);',
      'listenTo(lock.signal, resolve);',
    ],
    'partitions: failed work is restarted without backoff': ['failures - 1)', '0)'],
    'partitions: hung work is not published': ['this.hung.add(name);', ''],
  }),
  ...mutantsOf('src/client/partitions/membership.ts', ofGroups, {
    'partitions: a membership ends at the maximum hold time': ['maxHoldMs: 0, ', ''],
    'partitions: an unclaimed partition stays idle': ['this.#watchForUnclaimed(plan);', ''],
    'partitions: names that have moved use up the list of failures': ['[...held, ...candidates]', 'candidates'],
    'partitions: a worker fails to join a paused group': [', waitMs: Infinity', ''],
    'partitions: the causes of failures exceed the metadata': ['fitting(changed, leftBytes)', 'changed'],
  }),
  ...mutantsOf('src/lockfsm/views/partitions.ts', ofGroups, {
    'partitions: a group without workers is not listed': ['...state.groups.byName.keys(), ', ''],
    'partitions: a paused partition counts as not running': ['partitionCount - paused', 'partitionCount'],
    'partitions: a paused partition that runs counts as stopped': [
      'runningCounts(actual,',
      'runningCounts(partitions,',
    ],
    'partitions: one bad partition makes every worker unhealthy': ['runningCount > 0', 'false'],
    'partitions: failing partitions without a name count as running': [' - record.unnamedFailing', ''],
  }),
  ...mutantsOf(
    'src/lockfsm/rules/groups.ts',
    { ...ofGroups, tests: ['lockfsm/rules/groups'] },
    {
      'partitions: an older cluster version remembers groups': ['state.version < since.lostGroups', 'false'],
      'partitions: a group is missing from checkpoints': ['state.changes.runs.add(record);', ''],
    },
  ),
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
