import { spawn } from 'node:child_process'
import t from 'tap'
import { isAlive, RunningProcess } from '../../support/processes/command-line.ts'

function blockUntilDead(pid: number): void {
  while (isAlive(pid));
}

t.test('the output of a process is complete if its exit is noticed together with that of another', async (t) => {
  const late = spawn('sh', ['-c', 'read -r _; echo last words'])
  const { ended, pid } = new RunningProcess(late)
  const early = spawn('echo')
  // The pipes were polled before this listener runs, and exits are collected after it.
  early.stdout.once('data', () => {
    late.stdin.write('\n')
    blockUntilDead(pid)
  })
  blockUntilDead(early.pid ?? -1)
  t.equal((await ended).out, 'last words\n')
})
