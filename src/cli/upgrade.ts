import type { Command } from 'commander'
import { openStore } from './connection.ts'
import { withConnection, withExamples } from './flags.ts'
import type { ConnectionFlags } from './flags.ts'
import { requireOneCluster } from './nodes.ts'
import { Output } from './output.ts'
import { isHoldfastError } from '../client/index.ts'
import { Failure } from './failures.ts'

interface FinalizeFlags extends ConnectionFlags {
  readonly without?: readonly string[]
}

export function addFinalizeUpgrade(program: Command): void {
  const command = withExamples(
    program.command('finalize-upgrade'),
    'holdfast finalize-upgrade               # after the last node was upgraded',
    'holdfast finalize-upgrade --without n3  # n3 is gone for good',
  )
    .summary('ends an upgrade: from then on no node can go back')
    .description(
      'Lets the cluster use what its newest programs bring. It does so by itself ten minutes after the last node was upgraded. Until then every node can go back to the version before.',
    )
    .option('--without <id...>', 'members that are gone for good, and cannot be upgraded')
  withConnection(command).action(async (flags: FinalizeFlags) => {
    await requireOneCluster(flags)
    await using store = openStore(flags)
    const body = flags.without === undefined ? {} : { without: flags.without }
    const answer = await store.operations.post('/v1/cluster/finalize-upgrade', body).catch((error: unknown) => {
      if (!isHoldfastError(error) || error.code !== 'not_found') throw error
      throw new Failure('refused', 'the node that answered runs Holdfast 0.1.0: upgrade every node first', {
        cause: error,
      })
    })
    new Output(flags).result(answer, () => [versionLine(answer)])
  })
}

function versionLine(answer: unknown): string {
  const version = typeof answer === 'object' && answer !== null && 'version' in answer ? answer.version : '?'
  return `the cluster has version ${String(version)}`
}
