// A real Kubernetes cluster in Linux namespaces, whose machines a test can add, power off and boot. It has no route to the
// outside. It cannot write cgroups, so it does not enforce resource limits.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../../../support/checkout.ts'
import { installed } from '../shell.ts'
import type { Shell } from '../shell.ts'
import { startControlPlane } from './control-plane.ts'
import { eventually } from './eventually.ts'
import { buildImages } from './images.ts'
import type { ImageOptions } from './images.ts'
import { Namespaces, sourceDirectory } from './namespaces.ts'
import { PodWatch } from './pods.ts'

export interface ClusterOptions extends ImageOptions {
  /** Default: 3. */
  readonly machines?: number
  /** Most clusters cache names for 30 seconds, which slows down every update. Default: 0. */
  readonly dnsCacheSeconds?: number
}

const storageClass = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
  provisioner: 'kubernetes.io/no-provisioner',
  volumeBindingMode: 'WaitForFirstConsumer',
}

export class KubernetesCluster {
  readonly namespaces: Namespaces
  /** The operator's shell, with `holdfast`, `kubectl`, `helm` and a copy of `deploy`. It resolves the cluster's names. */
  readonly shell: Shell
  readonly pods: PodWatch
  /** The process of each machine that was ever booted, by its name. */
  readonly #machines = new Map<string, ChildProcess>()

  private constructor(namespaces: Namespaces) {
    this.namespaces = namespaces
    this.shell = namespaces.shell
    this.pods = new PodWatch(namespaces)
  }

  static async start(t: Test, options: ClusterOptions = {}): Promise<KubernetesCluster> {
    const { machines = 3, dnsCacheSeconds = 0 } = options
    const namespaces = await Namespaces.create(t)
    await Promise.all([
      startControlPlane(namespaces, dnsCacheSeconds),
      buildImages(namespaces, options),
      namespaces.shell(`cp -rL '${root}deploy' .`),
    ])
    const cluster = new KubernetesCluster(namespaces)
    t.teardown(() => cluster.#rejectPulls())
    t.afterEach(async (test) => {
      if (!test.passing()) t.comment(await cluster.#describe())
    })
    await cluster.apply(storageClass)
    await cluster.addMachines(machines)
    return cluster
  }

  /** Runs kubectl in the namespace `holdfast`. */
  readonly kubectl: Shell = (words) => this.shell(`kubectl -n holdfast ${words}`)

  async apply(...items: readonly object[]): Promise<void> {
    await this.shell(`kubectl apply -f - <<<'${JSON.stringify({ apiVersion: 'v1', kind: 'List', items })}'`)
  }

  /** Each machine has four local volumes. */
  async addMachines(count: number): Promise<void> {
    const names = Array.from({ length: count }, (_, index) => `machine-${this.#machines.size + index + 1}`)
    await this.apply(...names.flatMap((name) => [1, 2, 3, 4].map((number) => this.#localVolume(name, number))))
    await Promise.all(names.map((name) => this.boot(name)))
  }

  /** Returns when the machine accepts pods. */
  async boot(machine: string): Promise<void> {
    const number = machine.replace('machine-', '')
    await this.shell(`flock netns.lock ip netns add ${machine}
      ip link add ${machine} up master switch type veth peer name eth0 address 02:00:00:00:00:0${number} netns ${machine}`)
    const command = [
      ...['sh', '-c', `echo $$ >${machine}.pid; exec "$@"`, 'sh', 'nsenter', `--net=/run/netns/${machine}`],
      ...['unshare', '--pid', '--uts', '--ipc', '--mount-proc', '--kill-child'],
      ...[`${sourceDirectory}/machine.sh`, number, `${installed.containerd}/usr/lib/cni`],
    ]
    this.#machines.set(machine, this.namespaces.start(machine, command))
    const isUsable = `.status.conditions[] | select(.type == "Ready").status == "True"`
    const check = `kubectl get node ${machine} -o json | jq -e '(${isUsable}) and .spec.taints == null'`
    await eventually(`${machine} is ready`, () => this.shell(check)).catch(async (error: unknown) => {
      throw new Error(await this.shell(`tail logs/${machine}.log ${machine}/log/*.log || true`), { cause: error })
    })
  }

  /** The machine leaves the network first, so that its peers see no connection close. */
  async powerOff(machine: string): Promise<void> {
    const child = this.#machines.get(machine)
    if (child === undefined) throw new Error(`${machine} is not a machine of this cluster`)
    await Promise.all([
      once(child, 'exit'),
      this.shell(`ip link delete ${machine}; ip netns delete ${machine}; kill -KILL $(cat ${machine}.pid)`),
    ])
  }

  /** Sends the request that a drain sends for each pod, but without its retries. */
  async evict(pod: string): Promise<void> {
    const eviction = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } })
    await this.shell(`kubectl create --raw /api/v1/namespaces/holdfast/pods/${pod}/eviction -f - <<<'${eviction}'`)
  }

  /** Makes a name resolve to this address from now on, as a DNS cache does for a while. */
  async freezeName(name: string, ip: string): Promise<void> {
    writeFileSync(this.namespaces.pathOf('stale-names'), `${ip} ${name}.cluster.local frozen.cluster.local\n`)
    await eventually('CoreDNS has the record', () => this.shell('getent hosts frozen.cluster.local'))
  }

  /** The directory of a bound claim's volume. */
  async volumeOf(claim: string): Promise<string> {
    const volume = await this.kubectl(`get pvc ${claim} -o jsonpath={.spec.volumeName}`)
    return this.kubectl(`get pv ${volume} -o jsonpath={.spec.local.path}`)
  }

  #localVolume(machine: string, number: number): object {
    const isOnMachine = { key: 'kubernetes.io/hostname', operator: 'In', values: [machine] }
    return {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `${machine}-${number}` },
      spec: {
        storageClassName: 'local',
        capacity: { storage: '20Gi' },
        accessModes: ['ReadWriteOnce'],
        local: { path: join(this.namespaces.directory, machine, 'volumes', String(number)) },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [isOnMachine] }] } },
      },
    }
  }

  /** A pull could not leave the namespaces, but it means that a test has named an image that it did not build. */
  async #rejectPulls(): Promise<void> {
    await this.shell('! grep PullImage machine-*/log/containerd.log')
  }

  #describe(): Promise<string> {
    return this.shell(`set +e; kubectl get nodes,pods -A -o wide
      kubectl get events -A --field-selector type=Warning --sort-by .lastTimestamp | tail -n 15
      tail -n 15 machine-*/log/pods/*/*/*.log; true`)
  }
}
