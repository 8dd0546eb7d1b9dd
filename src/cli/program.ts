// Assembles the commander program from the commands in commands/. Every help text begins with examples.
import { Command } from 'commander'
import { addKey } from './access/key.ts'
import { addTls } from './access/tls.ts'
import { addWhoami } from './access/whoami.ts'
import { addFinalizeUpgrade, addReplace, addTransfer } from './administration.ts'
import { addBackup, addVerifyBackup } from './backup.ts'
import { addCloseSessions } from './close-sessions.ts'
import { addCompletion } from './completion.ts'
import { addDev } from './dev.ts'
import { addElect } from './elect.ts'
import { withExamples } from './flags.ts'
import { addForget, addJobs, addRuns } from './jobs.ts'
import { addBreak, addRevoke } from './holding.ts'
import { addAcquire, addRelease, addRenew } from './leases.ts'
import { addLs, addSessions, addShow } from './lists.ts'
import { addMembers } from './members.ts'
import { writeErr, writeOut } from './output.ts'
import { addProclaim } from './proclaim.ts'
import { addRun } from './run.ts'
import { addServe } from './serve.ts'
import { addStatus } from './status.ts'
import { addTop } from './top.ts'
import { addWatch } from './watch.ts'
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
