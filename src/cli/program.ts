// Assembles the commander program from the commands in commands/. The help of each command begins with examples.
import { Command, Help } from 'commander'
import { examplesText } from './common/flags.ts'
import { writeErr, writeOut } from './output/output.ts'
import { ownRelease } from '../base/version.ts'

type CommandLoader = () => Promise<(program: Command) => void>

/** The commands by the heading under which `--help` lists them. */
const commandGroups: Readonly<Record<string, Readonly<Record<string, CommandLoader>>>> = {
  Locks: {
    run: async () => (await import('./commands/run.ts')).addRun,
    acquire: async () => (await import('./commands/leases.ts')).addAcquire,
    renew: async () => (await import('./commands/leases.ts')).addRenew,
    release: async () => (await import('./commands/leases.ts')).addRelease,
    file: async () => (await import('./commands/file.ts')).addFile,
  },
  'Leader election': {
    elect: async () => (await import('./commands/elect.ts')).addElect,
    proclaim: async () => (await import('./commands/elect.ts')).addProclaim,
  },
  'Jobs and partitions': {
    schedule: async () => (await import('./commands/workers.ts')).addSchedule,
    work: async () => (await import('./commands/workers.ts')).addWork,
    jobs: async () => (await import('./commands/jobs.ts')).addJobs,
    runs: async () => (await import('./commands/jobs.ts')).addRuns,
    'retry-run': async () => (await import('./commands/jobs.ts')).addRetryRun,
    'run-now': async () => (await import('./commands/jobs.ts')).addRunNow,
    'forget-run': async () => (await import('./commands/jobs.ts')).addForgetRun,
    'forget-jobs': async () => (await import('./commands/forget-jobs.ts')).addForgetJobs,
    'retire-group': async () => (await import('./commands/partitions.ts')).addRetireGroup,
  },
  Inspection: {
    ls: async () => (await import('./commands/inspect.ts')).addLs,
    show: async () => (await import('./commands/inspect.ts')).addShow,
    history: async () => (await import('./commands/inspect.ts')).addHistory,
    partitions: async () => (await import('./commands/partitions.ts')).addPartitions,
    sessions: async () => (await import('./commands/inspect.ts')).addSessions,
    watch: async () => (await import('./commands/watch.ts')).addWatch,
    top: async () => (await import('./commands/top.ts')).addTop,
  },
  'Stuck locks': {
    deadlocks: async () => (await import('./commands/deadlocks.ts')).addDeadlocks,
    revoke: async () => (await import('./commands/revoke.ts')).addRevoke,
    break: async () => (await import('./commands/revoke.ts')).addBreak,
    'close-sessions': async () => (await import('./commands/close-sessions.ts')).addCloseSessions,
  },
  Pauses: {
    pause: async () => (await import('./commands/pause.ts')).addPause,
    resume: async () => (await import('./commands/pause.ts')).addResume,
  },
  Cluster: {
    serve: async () => (await import('./commands/serve.ts')).addServe,
    dev: async () => (await import('./commands/dev.ts')).addDev,
    status: async () => (await import('./commands/status.ts')).addStatus,
    'can-stop': async () => (await import('./commands/can-stop.ts')).addCanStop,
    members: async () => (await import('./commands/members.ts')).addMembers,
    'transfer-leader': async () => (await import('./commands/cluster.ts')).addTransferLeader,
    'replace-disk': async () => (await import('./commands/cluster.ts')).addReplaceDisk,
    'finalize-upgrade': async () => (await import('./commands/cluster.ts')).addFinalizeUpgrade,
  },
  'Backup and recovery': {
    backup: async () => (await import('./commands/backup.ts')).addBackup,
    'verify-backup': async () => (await import('./commands/backup.ts')).addVerifyBackup,
    recover: async () => (await import('./commands/recover.ts')).addRecover,
    quarantine: async () => (await import('./commands/recover.ts')).addQuarantine,
  },
  Security: {
    whoami: async () => (await import('./commands/whoami.ts')).addWhoami,
    identity: async () => (await import('./commands/identity.ts')).addIdentity,
    key: async () => (await import('./commands/key.ts')).addKey,
    tls: async () => (await import('./commands/tls.ts')).addTls,
  },
  Other: {
    completion: async () => (await import('./commands/completion.ts')).addCompletion,
    version: async () => (await import('./commands/version.ts')).addVersion,
  },
}

/** These end the main help, because its list of commands is longer than a terminal. */
const firstSteps = `
${examplesText([
  'holdfast dev                                 # start a local node',
  'holdfast run nightly-report -- ./report.sh   # run on one host at a time',
  'holdfast ls                                  # list the locks in use',
  'holdfast show nightly-report                 # show the holder and the waiters',
  'holdfast status                              # check the cluster',
])}
Set HOLDFAST_ENDPOINTS to the URLs of your nodes, separated by commas.`

/** Given the first argument of a command line, loads only the commands that it needs. By default, loads them all. */
export async function createProgram(firstArgument?: string): Promise<Command> {
  const program = new Command('holdfast')
    .description('Run commands under distributed locks, inspect locks, and operate a Holdfast cluster.')
    .version(ownRelease, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show this help')
    .exitOverride()
    .configureHelp({ subcommandTerm })
    .configureOutput({ writeOut, writeErr, outputError: () => {} })
    .addHelpText('after', firstSteps)
  const only = soleCommandFor(firstArgument)
  for (const [heading, commands] of Object.entries(commandGroups)) {
    program.commandsGroup(`${heading}:`)
    const needed = Object.entries(commands).filter(([name]) => only === null || name === only)
    for (const add of await Promise.all(needed.map(([, load]) => load()))) add(program)
  }
  return program.helpCommand('help [command]', 'show help for a command')
}

/** Null if all commands are needed: for help, completion, or the suggestion after a typo. */
function soleCommandFor(firstArgument = ''): string | null {
  if (firstArgument === '--version' || firstArgument === '-V') return 'version'
  const isCommand = Object.values(commandGroups).some((commands) => Object.hasOwn(commands, firstArgument))
  return isCommand && firstArgument !== 'completion' ? firstArgument : null
}

/** The main help lists only command names, to leave one line for each summary. Subcommands show their arguments. */
function subcommandTerm(command: Command): string {
  return command.parent?.parent ? new Help().subcommandTerm(command) : command.name()
}
