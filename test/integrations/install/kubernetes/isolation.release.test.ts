// Checks that the test cluster, which runs as root, changes nothing on this machine and ends with an interrupted test.
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createInterface } from 'node:readline'
import t from 'tap'
import { fromRoot } from '../../../support/checkout.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { hostShell, shellThrough } from '../shell.ts'
import { eventually } from './eventually.ts'

t.setTimeout(900_000)

/** Other tests have firewall rules, mounts and cgroups of their own, so this selects what Kubernetes would change. */
const hostState = (): Promise<string> =>
  hostShell(`hostname; cat /etc/resolv.conf; cd /proc/sys
    grep . vm/{overcommit_memory,panic_on_oom} kernel/panic{,_on_oops} net/ipv4/ip_forward net/netfilter/nf_conntrack_max || true
    { nft list tables; ip route; cat /proc/mounts; find /sys/fs/cgroup -type d; ls -d /run/* /var/{lib,log}/* /opt/*; } |
      grep -E 'kube|k8s|containerd|cni|pods|10\\.7[78]\\.|[0-9a-f]{64}' || true`)

for (const signal of ['SIGINT', 'SIGKILL'] as const)
  t.test(`a cluster changes nothing outside its namespaces, and nothing remains after ${signal}`, async (t) => {
    const before = await hostState()
    const test = spawnForTest(
      process.execPath,
      [fromRoot('test/integrations/install/kubernetes/isolated-cluster.ts')],
      {
        stdio: ['pipe', 'pipe', 'inherit'],
      },
    )
    const [line] = await Promise.race([once(createInterface(test.stdout), 'line'), once(test, 'exit')])
    const { pid, directory }: { pid: number; directory: string } = JSON.parse(line)
    t.equal(await hostState(), before)

    const inside = shellThrough('nsenter', '--mount', '--pid', `--target=${pid}`)
    const writable =
      'find /sys/fs/cgroup /proc/sys /etc -maxdepth 2 -writable ! -path "/proc/sys/net*" ! -name resolv.conf ! -type l'
    t.equal(await inside(writable), '')

    // Each process of the cluster is a descendant of the test.
    const started = await descendantsOf(test.pid)
    t.match(await hostShell(`ps -o comm= --sort=comm -p ${started.join()}`), /containerd-shim.*kubelet/s)
    test.kill(signal)
    await eventually('they have ended', async () => (await processes()).every(({ pid }) => !started.includes(pid)))
    t.equal(await hostState(), before)
    t.equal(await hostShell(`grep -ls '${directory}' /proc/[0-9]*/mounts || true`), '', 'no process has its mounts')
    rmSync(directory, { force: true, recursive: true })
  })

async function processes(): Promise<readonly { pid: number; parent: number }[]> {
  const lines = (await hostShell('ps -e -o pid=,ppid=,stat=')).split('\n').map((line) => line.trim().split(/ +/))
  return lines
    .filter(([, , state]) => !state?.startsWith('Z'))
    .map(([pid, parent]) => ({ pid: Number(pid), parent: Number(parent) }))
}

async function descendantsOf(ancestor: number | undefined): Promise<readonly number[]> {
  const all = await processes()
  const found = new Set([ancestor])
  for (const known of found) for (const { pid, parent } of all) if (parent === known) found.add(pid)
  return all.map(({ pid }) => pid).filter((pid) => found.has(pid))
}
