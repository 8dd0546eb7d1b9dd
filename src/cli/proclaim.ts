import type { Command } from 'commander'
import { Proclaimer } from '../client/calls/proclaimer.ts'
import { openConnection } from './connection.ts'
import { count, plainText, withConnection, withExamples } from './flags.ts'
import type { ConnectionFlags } from './flags.ts'
import { Output } from './output.ts'

export function addProclaim(program: Command): void {
  const command = withExamples(
    program.command('proclaim'),
    'holdfast proclaim scheduler "$HOLDFAST_TOKEN" "$(hostname):$port"',
  )
    .summary('changes the value that others see of a leader')
    .description('Replaces the metadata of the holder with this token by a new value. Whoever watches sees it at once.')
    .argument('<name>', 'name of the election or lock')
    .argument('<token>', 'the token of its holder', count({ min: 1 }))
    .argument('<value>', 'such as an address', plainText)
  withConnection(command).action(async (lock: string, token: number, value: string, flags: ConnectionFlags) => {
    await using store = openConnection(flags)
    await new Proclaimer(store.operations.proclaiming, (proclamation) =>
      store.operations.proclaim(lock, token, proclamation),
    ).proclaim({ value }, {})
    new Output(flags).result({ lock, token, value }, () => [])
  })
}
