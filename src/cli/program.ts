// Assembles the commander program from the commands in commands/. Every help text begins with examples.
import { Command, Help } from 'commander'
import { addKey } from './commands/key.ts'
import { addTls } from './commands/tls.ts'
import { addWhoami } from './commands/whoami.ts'
import { addFinalizeUpgrade, addReplaceDisk, addTransferLeader } from './commands/cluster.ts'
import { addBackup, addVerifyBackup } from './commands/backup.ts'
import { addCanStop } from './commands/can-stop.ts'
import { addCloseSessions } from './commands/close-sessions.ts'
import { addCompletion } from './commands/completion.ts'
import { addDev } from './commands/dev.ts'
import { addElect, addProclaim } from './commands/elect.ts'
import { withExamples } from './common/flags.ts'
import { addForgetRun, addJobs, addRuns } from './commands/jobs.ts'
import { addBreak, addRevoke } from './commands/revoke.ts'
import { addAcquire, addRelease, addRenew } from './commands/leases.ts'
import { addLs, addSessions, addShow } from './commands/inspect.ts'
import { addMembers } from './commands/members.ts'
import { writeErr, writeOut } from './output/output.ts'
import { addQuarantine, addRecover } from './commands/recover.ts'
import { addRun } from './commands/run.ts'
import { addServe } from './commands/serve.ts'
import { addStatus } from './commands/status.ts'
import { addTop } from './commands/top.ts'
import { addVersion } from './commands/version.ts'
import { addWatch } from './commands/watch.ts'
import { ownRelease } from '../base/version.ts'

/** The commands by the heading under which `--help` lists them. */
const commandGroups = {
  Locks: [addRun, addAcquire, addRenew, addRelease],
  'Leader election': [addElect, addProclaim],
  Jobs: [addJobs, addRuns, addForgetRun],
  Inspection: [addLs, addShow, addSessions, addWatch, addTop],
  'Stuck locks': [addRevoke, addBreak, addCloseSessions],
  Cluster: [addServe, addDev, addStatus, addCanStop, addMembers, addTransferLeader, addReplaceDisk, addFinalizeUpgrade],
  'Backup and recovery': [addBackup, addVerifyBackup, addRecover, addQuarantine],
  Security: [addWhoami, addKey, addTls],
  Other: [addCompletion, addVersion],
}

export function createProgram(): Command {
  const program = new Command('holdfast')
    .description('Run commands under distributed locks, inspect locks, and operate a Holdfast cluster.')
    .version(ownRelease, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show this help')
    .exitOverride()
    // Commander would print aliases in both places. Ours are released names that still work, but stay hidden.
    .configureHelp({ subcommandTerm, commandUsage: (command) => `${pathOf(command)} ${command.usage()}` })
    .configureOutput({ writeOut, writeErr, outputError: () => {} })
  withExamples(
    program,
    'holdfast run nightly-report -- ./report.sh   # run on one host at a time',
    'holdfast top                                 # show held locks and waiters',
  )
  for (const [heading, commands] of Object.entries(commandGroups)) {
    program.commandsGroup(`${heading}:`)
    for (const add of commands) add(program)
  }
  return program.helpCommand('help [command]', 'show help for a command')
}

/** The main help lists only command names, to leave one line for each summary. Subcommands show their arguments. */
function subcommandTerm(command: Command): string {
  return command.parent?.parent ? new Help().subcommandTerm(command) : command.name()
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}
