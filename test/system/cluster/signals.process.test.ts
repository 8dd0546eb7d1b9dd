// Tests the signals that log rotation and certificate renewal hooks send. A node survives them and opens no debugger.
import { constants } from 'node:os'
import t from 'tap'
import { built } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.test('SIGHUP and SIGUSR1 reload the files, and the node keeps serving without a debugger', async (t) => {
  const node = (await ProcessCluster.start(t, 1)).node('n1')
  for (const signal of ['SIGHUP', 'SIGUSR1'] as const) {
    node.signal(signal)
    await until(`${signal} is logged`, async () => node.log.includes(`received ${signal}: reloading`))
  }
  await node.ready()
  t.equal(await node.stop(), 0)
  t.notMatch(node.log, /debugger|inspector/i)
})

/** Runs a command on a terminal, closes the terminal when stdin ends, and exits with the signal that ended the command. */
const onTerminal = `
import os, pty, sys
pid, terminal = pty.fork()
if pid == 0: os.execv(sys.argv[1], sys.argv[1:])
sys.stdin.read()
os.close(terminal)
sys.exit(os.WTERMSIG(os.waitpid(pid, 0)[1]))`

t.test('a node does not outlive its terminal', async (t) => {
  const cluster = await ProcessCluster.prepare(t, 1)
  const node = cluster.node('n1')
  const flags = ['--id', 'n1', '--members', cluster.members, '--http', new URL(node.url).host, '--data', node.directory]
  const command = [process.execPath, built('src/main.js'), ...flags]
  const terminal = spawnForTest('python3', ['-c', onTerminal, ...command], { stdio: ['pipe', 'ignore', 'inherit'] })
  await node.ready()
  terminal.stdin?.end()
  await until('the node has exited', async () => terminal.exitCode !== null)
  t.equal(terminal.exitCode, constants.signals.SIGHUP)
})
