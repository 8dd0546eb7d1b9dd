// The command that runs under `holdfast run`. It continuously records that it is still running. Half of the jobs ignore
// SIGTERM and must be killed at the lease deadline. The job subtracts the time that its supervisors waited for a CPU
// from its records, because on an idle machine it would have been killed that much earlier. Arguments: client name,
// request name, run time in milliseconds, `stubborn` or `obedient`.
import { setTimeout as pause } from 'node:timers/promises'
import { watchdogOf } from '../../../support/processes/command-line.ts'
import { stdoutRecorder } from './records.ts'
import { instant } from './instant.ts'
import { CpuWait } from '../../../support/processes/cpu-wait.ts'

const [client = '', call = '', forMs = '', stubborn = ''] = process.argv.slice(2)
const { HOLDFAST_LOCK: lock = '', HOLDFAST_TOKEN } = process.env
const token = Number(HOLDFAST_TOKEN)
const tell = stdoutRecorder(client)
const end = instant() + Number(forMs)
let isStopping = false
process.on('SIGTERM', () => (isStopping = stubborn !== 'stubborn'))

tell({ kind: 'granted', call, token, until: 0 })
const killers = [process.ppid, watchdogOf(process.ppid) ?? process.ppid].map((pid) => new CpuWait(pid))
while (instant() < end && !isStopping) {
  const now = instant()
  tell({ kind: 'counts', token, until: now - Math.max(...killers.map((killer) => killer.recentMs())) })
  await pause(20)
}
tell({ kind: 'releases', lock, token })
