// `holdfast version`: the same as `holdfast --version`, for users who expect a command.
import type { Command } from 'commander'
import { ownRelease } from '../../base/version.ts'
import { withExamples } from '../common/flags.ts'
import { writeOut } from '../output/output.ts'

export function addVersion(program: Command): void {
  withExamples(program.command('version'), 'holdfast version')
    .summary('print the version of this CLI')
    .description('Print the version of this CLI. `holdfast status` shows the versions of the nodes.')
    .action(() => writeOut(`${ownRelease}\n`))
}
