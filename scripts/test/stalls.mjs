// `--stall`: stops all processes of a job for three seconds at seeded moments, as an overloaded or migrating virtual
// machine does. A test that fails then depends on the machine's speed. This reads /proc, and so works only on Linux.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const stallMs = 3000

/** An environment variable with a unique value for each job. It identifies the processes whose parents have ended. */
export const jobVariable = 'TEST_JOB'

/** The processes of each stall in progress. An interrupted run must continue them, or they could never end. */
const stalled = new Set()
process.on('exit', () => stalled.forEach(resume))

/**
 * Stalls a job repeatedly until `signal` aborts. Resolves with the start of each stall, in seconds since the call.
 * @param {{ pid: number, id: string, name: string }} job `id` is its value of `jobVariable`.
 * @param {{ seed: string, everySeconds: number }} options The job runs for `everySeconds` between stalls, on average.
 * @param {AbortSignal} signal
 */
export async function stallRepeatedly(job, { seed, everySeconds }, signal) {
  const startedAt = performance.now()
  const stalls = []
  for (;;) {
    const hash = createHash('sha256').update(`${seed} ${job.name} ${stalls.length}`).digest()
    await sleep((hash.readUInt32BE() / 2 ** 32) * 2 * everySeconds * 1000, null, { signal }).catch(() => {})
    if (signal.aborted) return stalls
    stalls.push((performance.now() - startedAt) / 1000)
    await stall(job)
  }
}

/**
 * Parents stop before their children and continue after them, so that no shell sees a stopped child and treats it as a
 * suspended job. A process that the test itself has stopped stays stopped.
 */
async function stall(job) {
  const seen = new Set()
  const stopped = []
  stalled.add(stopped)
  for (let generation = rootsOf(job); generation.length > 0;) {
    for (const pid of generation) {
      seen.add(pid)
      if (!isStopped(pid) && send(pid, 'SIGSTOP')) stopped.push(pid)
    }
    // The signal takes effect asynchronously, and a process can start another one until then.
    await sleep(2)
    generation = allPids().filter((pid) => !seen.has(pid) && seen.has(parentOf(pid)))
  }
  await sleep(stallMs)
  resume(stopped)
}

function resume(stopped) {
  for (const pid of stopped.toReversed()) send(pid, 'SIGCONT')
  stalled.delete(stopped)
}

/** The job's own process, and its orphans. */
function rootsOf({ pid, id }) {
  const isMarked = (other) => read(other, 'environ').includes(`${jobVariable}=${id}`)
  const members = new Set([pid, ...allPids().filter(isMarked)])
  const hasMemberAbove = (other) => other > 1 && (members.has(parentOf(other)) || hasMemberAbove(parentOf(other)))
  return [...members].filter((member) => !hasMemberAbove(member))
}

function allPids() {
  return readdirSync('/proc').map(Number).filter(Number.isInteger)
}

function parentOf(pid) {
  return Number(/^PPid:\s+(\d+)/m.exec(read(pid, 'status'))?.[1] ?? 0)
}

/** Whether a process is stopped, or has a pending SIGSTOP or SIGTSTP, which SIGCONT would discard. */
function isStopped(pid) {
  const status = read(pid, 'status')
  const pending = BigInt(`0x${/^ShdPnd:\s+(\w+)/m.exec(status)?.[1] ?? 0}`)
  return /^State:\s+T/m.test(status) || (pending & (0b11n << 18n)) !== 0n
}

/** Returns an empty string if the process has ended or belongs to another user. */
function read(pid, file) {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'latin1')
  } catch {
    return ''
  }
}

function send(pid, signal) {
  try {
    return process.kill(pid, signal)
  } catch {
    return false
  }
}
