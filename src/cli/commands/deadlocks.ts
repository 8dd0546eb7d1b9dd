// `holdfast deadlocks`: lists the cycles of owners that wait for each other.
import type { Command } from 'commander'
import { withCluster } from '../common/connection.ts'
import { readDeadlocks } from '../common/diagnostics.ts'
import { withExamples } from '../common/flags.ts'
import { deadlockLines } from '../output/lock-tables.ts'
import { cellMax } from '../output/table.ts'

export function addDeadlocks(program: Command): void {
  const command = withExamples(program.command('deadlocks'), 'holdfast deadlocks')
    .summary('list suspected deadlocks')
    .description(
      'List the cycles of owners that have each waited at least 5 seconds for a lock that the next one holds or is queued ahead for. Queues that move are ignored, and so is an owner that waits for more permits of its own semaphore. A cycle is only a suspicion, because an owner is a name that unrelated tasks can share. To end a deadlock, revoke one of its locks.',
    )
  withCluster(command, async (cluster) => {
    const found = await readDeadlocks(cluster)
    const { deadlocks, isPartial } = found
    const { output } = cluster
    output.result(found, () =>
      deadlocks.length === 0
        ? ['no deadlock is suspected']
        : deadlocks.flatMap((deadlock) => ['', ...deadlockLines(deadlock, { cellMax })]).slice(1),
    )
    if (isPartial) output.remark('the search stopped at its limit, so there may be more')
  })
}
