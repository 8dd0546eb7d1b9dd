// Assembles the commander program from the commands in commands/. Every help text begins with examples.
import { Command } from 'commander'
import { addKey } from './commands/key.ts'
import { addTls } from './commands/tls.ts'
import { addWhoami } from './commands/whoami.ts'
import { addFinalizeUpgrade, addReplace, addTransfer } from './commands/cluster.ts'
import { addBackup, addVerifyBackup } from './commands/backup.ts'
import { addCloseSessions } from './commands/close-sessions.ts'
import { addCompletion } from './commands/completion.ts'
import { addDev } from './commands/dev.ts'
import { addElect, addProclaim } from './commands/elect.ts'
import { withExamples } from './common/flags.ts'
import { addForget, addJobs, addRuns } from './commands/jobs.ts'
import { addBreak, addRevoke } from './commands/revoke.ts'
import { addAcquire, addRelease, addRenew } from './commands/leases.ts'
import { addLs, addSessions, addShow } from './commands/inspect.ts'
import { addMembers } from './commands/members.ts'
import { writeErr, writeOut } from './output/output.ts'
import { addRun } from './commands/run.ts'
import { addServe } from './commands/serve.ts'
import { addStatus } from './commands/status.ts'
import { addTop } from './commands/top.ts'
import { addWatch } from './commands/watch.ts'
import { ownRelease } from '../base/version.ts'

export function createProgram(): Command {
  const program = new Command('holdfast')
    .description('Runs commands under distributed locks, shows who holds what, and serves the nodes of the store.')
    .version(ownRelease)
    .exitOverride()
    .configureHelp({ showGlobalOptions: false })
    .configureOutput({ writeOut, writeErr, outputError: () => {} })
    .helpCommand('help [command]', 'shows help for a command')
  withExamples(
    program,
    'holdfast run nightly-report -- ./report.sh       # on one machine at a time',
    'holdfast top                                     # which locks are held, and who waits',
  )
  for (const add of [addRun, addElect, addProclaim, addAcquire, addRenew, addRelease, addRevoke, addBreak]) add(program)
  for (const add of [addLs, addShow, addSessions, addWatch, addStatus, addTop]) add(program)
  for (const add of [addJobs, addRuns, addForget]) add(program)
  for (const add of [addCloseSessions, addTransfer, addReplace, addBackup, addVerifyBackup]) add(program)
  for (const add of [addMembers, addFinalizeUpgrade, addServe, addDev, addCompletion]) add(program)
  for (const add of [addWhoami, addKey, addTls]) add(program)
  return program
}
