// Mutants that revert past fixes of the CLI, the Python client, the Redis port, upgrades and packaging. They check that
// the tests in CI would find these bugs again.
import type { Mutant } from './mutant.ts'

interface Fix {
  readonly commit: string
  readonly isSafety?: true
  readonly file: string
  readonly edit: readonly [find: string, put: string]
  readonly test: string
}

function revert(name: string, { commit, isSafety, file, edit: [find, put], test }: Fix): Mutant {
  return { name, breaks: commit, isPastFix: true, isSafety, edits: [{ file, find, put }], tests: [test] }
}

const supervise = 'src/cli/supervise'
const python = 'clients/python/src/holdfast'

const cli = [
  revert('run starts its command under a lock that is already lost', {
    commit: '5af67e5b',
    isSafety: true,
    file: `${supervise}/under-lock.ts`,
    edit: ['if (isLost(lock)) {', 'if (false) {'],
    test: 'cli/under-lock',
  }),
  revert('run starts its command without renewing a late grant', {
    commit: '2515871d',
    file: `${supervise}/under-lock.ts`,
    edit: ['await waitForRenewal(lock, prepared.graceMs, signals.ended)', ''],
    test: 'cli/under-lock',
  }),
  revert('run reports a kill by the watchdog as the exit code of the command', {
    commit: '57cd523a',
    file: `${supervise}/supervised-command.ts`,
    edit: ['isLost || (await wasKilled)', 'isLost'],
    test: 'cli/supervised-command',
  }),
  revert('a fork chain at a terminal outruns the kill', {
    commit: '1a981ae3',
    isSafety: true,
    file: `${supervise}/process-tree.ts`,
    edit: ['*#newestMembers() {', '*#newestMembers() { return;'],
    test: 'cli/process-tree',
  }),
  revert('run kills children before their shell, which starts its next step', {
    commit: 'ff899460',
    isSafety: true,
    file: `${supervise}/process-tree.ts`,
    edit: ['(a, b) => a.startedAt - b.startedAt', '(b, a) => a.startedAt - b.startedAt'],
    test: 'cli/process-tree',
  }),
  revert('leftover processes are signaled one by one, so that a fork escapes', {
    commit: 'ecec78ac',
    isSafety: true,
    file: `${supervise}/process-tree.ts`,
    edit: ['isOwn(session) ? -group : pid', 'pid'],
    test: 'cli/process-tree',
  }),
  revert('run takes the processes of a container for kernel threads', {
    commit: 'a24899b0',
    isSafety: true,
    file: `${supervise}/procfs.ts`,
    edit: ['(flags & kernelThreadFlag) !== 0', 'Number(field(6)) === 0'],
    test: 'cli/process-tree',
  }),
  revert('a command under --shared gets no reading token', {
    commit: 'cf4a5716',
    file: `${supervise}/supervised-command.ts`,
    edit: ["mode === 'shared' && fence !== null", 'false'],
    test: 'cli/commands',
  }),
  revert('acquire keeps a lock whose token it cannot print', {
    commit: 'bc8f652b',
    file: 'src/cli/commands/leases.ts',
    edit: ['cluster.operations.release({ outcome, ...issuer, ...grant })', 'null'],
    test: 'cli/run',
  }),
  revert('an interrupted CLI exits with a code instead of the signal', {
    commit: '3ef7f5a7',
    file: 'src/cli/start.ts',
    edit: ["process.once('exit', raiseCaughtSignal)", ''],
    test: 'cli/commands',
  }),
  revert('operator commands act on the endpoints of two clusters', {
    commit: '12484a39',
    isSafety: true,
    file: 'src/cli/common/nodes.ts',
    edit: ['checkOneCluster(await compareEndpoints(cluster))', ''],
    test: 'cluster/members',
  }),
]

const pythonClient = [
  revert('Python releases a manual lock at exit, while other work relies on it', {
    commit: '1f431923',
    isSafety: true,
    file: `${python}/_exit.py`,
    edit: ['may still rely on it.\n        return False', '\n        return hasattr(__import__("sys"), "last_value")'],
    test: 'python/exit',
  }),
  revert('Python accepts a generator as work, whose body runs after the release', {
    commit: '67fca638',
    isSafety: true,
    file: `${python}/_options.py`,
    edit: ['inspect.isgeneratorfunction(work) or inspect.isasyncgenfunction(work)', 'False'],
    test: 'python/blocking',
  }),
  revert('Python fails a call whose key was rotated while it was open', {
    commit: '2ba5e367',
    file: `${python}/_transport.py`,
    edit: ['reply.status == 401 and attempt.headers != self._transport.headers()', 'False'],
    test: 'python/connections',
  }),
  revert('under gevent, a forked child renews the lock of its parent', {
    commit: '2d59bf9d',
    file: `${python}/_connections.py`,
    edit: ['os.getpid() != self._pid', 'False'],
    test: 'python/frameworks',
  }),
]

const redis = [
  revert('a Redis subscriber that has lost its access still gets announcements', {
    commit: '22d9308d',
    isSafety: true,
    file: 'src/redis/session.ts',
    edit: ['this.#dismissal(undefined)', 'null'],
    test: 'redis/tenants',
  }),
  revert('WATCH is accepted inside MULTI', {
    commit: '2268e76a',
    file: 'src/redis/lock-commands.ts',
    edit: ["throw new ErrorReply('ERR WATCH inside MULTI is not allowed')", ''],
    test: 'redis/commands',
  }),
  revert('a Redis transaction retains any number of scripts', {
    commit: '0ac01b87',
    file: 'src/redis/lock-commands.ts',
    edit: ['++queue.scripts > queuedScripts', 'false'],
    test: 'redis/commands',
  }),
  revert('the Redis port reads an endless stream of empty commands', {
    commit: 'a6d1c193',
    file: 'src/redis/protocol/request-reader.ts',
    edit: ['skipped > emptyCommandsMax', 'false'],
    test: 'redis/request-reader',
  }),
]

const upgrades = [
  revert('a node loads the state of a cluster version that it does not know', {
    commit: '8324c872',
    isSafety: true,
    file: 'src/node/checkpoints/state-loader.ts',
    edit: ['record.version > newestClusterVersion', 'false'],
    test: 'node/checkpoints/state-loader',
  }),
  revert('a busy cluster is never upgraded', {
    commit: '966dcec0',
    file: 'src/node/commands/leader-duties.ts',
    edit: ['Math.max(termStart, this.#upgradeIndex)', 'raft.log.lastIndex'],
    test: 'node/commands/leader-duties',
  }),
  revert('a member with 0.1.0 that rejects a late append counts as having lost entries', {
    commit: '57f01524',
    file: 'src/node/membership/peer-histories.ts',
    edit: ['||= this.#peers.get(node)?.ackTerm === term', '= true'],
    test: 'node/membership/peer-histories',
  }),
  revert('a node that waits to be added reports an upgrade', {
    commit: 'ddc6c81d',
    file: 'src/service/operations/status.ts',
    edit: ['to <= current || node.replica?.hasState !== true', 'to <= current'],
    test: 'cluster/joining-status',
  }),
]

const packaging = [
  revert('Yarn leaves the package in an archive, from which no thread can start', {
    commit: '66c9900a',
    file: 'package.json',
    edit: ['"preferUnplugged": true,', ''],
    test: 'package/contents',
  }),
  revert('the CLI of the client package has a second copy of the client', {
    commit: 'f727d071',
    file: 'scripts/pack/client-bundle.mjs',
    edit: [
      "write(join(directory, 'bundled/cli/client.js'), `module.exports = require('../../cjs/libraries.js').internal\\n`)",
      "cpSync(cliDirectory, join(directory, 'bundled/cli'), { recursive: true })",
    ],
    test: 'package/installed',
  }),
  revert("a variable in the chart's env cannot extend the chart's own value", {
    commit: '9d4d1caa',
    file: 'deploy/helm/templates/_env.tpl',
    edit: ['(replace (printf "$(%s)" .name) .value $override.value)', '$override.value'],
    test: 'install/chart',
  }),
  revert('systemd kills a node that waits for a safe stop', {
    commit: 'f682508e',
    file: 'deploy/debian/holdfast@.service',
    edit: ['TimeoutStopSec=infinity', ''],
    test: 'install/safe-stop',
  }),
]

export const fixMutants: readonly Mutant[] = [...cli, ...pythonClient, ...redis, ...upgrades, ...packaging]
