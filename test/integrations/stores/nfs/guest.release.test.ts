// Checks that no process of a guest stays on the host, however its test or its kernel ends.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fromRoot } from '../../../support/checkout.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'

const module = fromRoot('test/integrations/stores/nfs/guest.ts')

for (const signal of ['SIGINT', 'SIGTERM', 'SIGKILL'] as const) {
  t.test(`a guest leaves no process behind when its test is ended by ${signal}`, async (t) => {
    const { test, kernelPid } = await startIdleGuest(t)
    test.kill(signal)
    await t.resolves(untilGroupIsEmpty(kernelPid))
  })
}

t.test('a guest leaves no process behind when its kernel is killed', async (t) => {
  const { kernelPid } = await startIdleGuest(t)
  process.kill(kernelPid, 'SIGKILL')
  await t.resolves(untilGroupIsEmpty(kernelPid))
})

/** Starts a process that stands for a test, and waits until its guest has booted. */
async function startIdleGuest(t: Test) {
  const exchange = temporaryDirectory(t)
  const program = `import { startGuest } from ${JSON.stringify(module)}
    const guest = startGuest(${JSON.stringify(exchange)}, ['sleep', '600'])
    process.stdout.write(String(guest.pid))
    process.stdin.resume()`
  const test = spawnForTest(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  t.teardown(() => void test.kill('SIGKILL'))
  const [printed] = await once(test.stdout, 'data')
  const kernelPid = Number(printed)
  await until('the guest runs its command', async () => existsSync(join(exchange, 'output')))
  t.ok(processesInGroup(kernelPid).length > 1, 'the guest has several processes')
  return { test, kernelPid }
}

function untilGroupIsEmpty(group: number): Promise<boolean> {
  return until('all processes of the guest have ended', async () => processesInGroup(group).length === 0)
}

/** Omits zombies, which the first process of a container may never reap. */
function processesInGroup(group: number): string[] {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  return pids.filter((pid) => {
    const [state, _parent, itsGroup] = statusFieldsOf(pid)
    return Number(itsGroup) === group && state !== 'Z'
  })
}

/** Returns the fields of /proc/PID/stat after the program's name, or none if the process has ended. */
function statusFieldsOf(pid: string): string[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  } catch {
    return []
  }
}
