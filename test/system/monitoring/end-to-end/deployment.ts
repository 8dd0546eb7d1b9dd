// A three-node cluster that is secured with the commands of docs/operations/production.md, and watched by Prometheus.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { LockClient } from '../../../../src/client/index.ts'
import { RunningProcess } from '../../../support/processes/command-line.ts'
import { commandsBelow, pathWithCli, productionGuide } from '../../../support/docs/pages.ts'
import { fromRoot } from '../../../support/checkout.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { call } from '../../../support/processes/http-client.ts'
import { ClusterNode, ProcessCluster, until } from '../../../support/processes/process-cluster.ts'
import type { HostFaults } from './faulty-host.ts'
import { Prometheus } from './prometheus.ts'
import type { Labels } from './prometheus.ts'

/** With this limit on open files, a node accepts 128 client connections. */
const filesMax = 256
/** On a saturated machine, the default timeouts would cause elections, and the cluster would not be healthy. */
const patient = { 'heartbeat-ms': '500', 'election-timeout-min-ms': '3000', 'election-timeout-max-ms': '5000' }

export class Deployment {
  readonly nodes: readonly ClusterNode[]
  readonly #t: Test
  readonly #directory: string
  readonly #variables: Readonly<Record<string, string>>

  private constructor(t: Test, { nodes, members, directory }: ProcessCluster) {
    this.#t = t
    this.#directory = directory
    this.nodes = nodes.map(({ id, place }) => {
      const preload = `NODE_OPTIONS=--import=${fromRoot('test/system/monitoring/end-to-end/faulty-host.ts')}`
      const limited = ['sh', '-c', `ulimit -n ${filesMax} && exec "$@"`, 'sh']
      const through = [
        ...limited,
        'env',
        'HOLDFAST_REPLICATE_IDENTITIES=true',
        preload,
        `FAULTS_FILE=${this.file(`${id}.faults`)}`,
      ]
      return new ClusterNode(place, members, directory, { through })
    })
    this.#variables = {
      PATH: pathWithCli(directory),
      HOLDFAST_ENDPOINTS: this.nodes.map(urlOf).join(),
      HOLDFAST_CA_FILE: this.file('tls/ca.pem'),
    }
    t.teardown(() => Promise.all(this.nodes.map((node) => node.kill())))
  }

  static async start(t: Test): Promise<{ deployment: Deployment; prometheus: Prometheus }> {
    const cluster = await ProcessCluster.prepare(t, 3)
    const deployment = new Deployment(t, cluster)
    const certificates = commandsBelow(productionGuide, '2. Create certificates and an administrator key')
    const identities = commandsBelow(productionGuide, '4. Create identities').match(/^holdfast identity add .*/gm) ?? []
    await deployment.run(certificates.replace('locks$n.example', '127.0.0.1'))
    for (const node of deployment.nodes) {
      deployment.setFaults(node, {})
      deployment.#startNode(node)
    }
    await deployment.byRole()
    // Every alert must also work if Prometheus may read only an unused lock name.
    const restricted = identities.join('\n').replace("prometheus --read '*'", 'prometheus --read monitoring')
    await until('the identities of the guide exist', () => deployment.run(restricted), 500)
    return { deployment, prometheus: await Prometheus.start(t, cluster.directory, deployment.nodes.map(instanceOf)) }
  }

  file(name: string): string {
    return join(this.#directory, name)
  }

  /** Runs shell commands on the workstation, as the administrator. Rejects if one fails. */
  async run(script: string): Promise<string> {
    const options = { cwd: this.#directory, env: { HOLDFAST_KEY_FILE: 'admin.key', ...this.#variables } }
    return (await promisify(execFile)('bash', ['-ec', script], options)).stdout
  }

  /** Calls the HTTP API as the administrator: with GET, or with POST if there is a body. Rejects unless it succeeds. */
  async call(node: ClusterNode, path: string, body?: object) {
    const { status, text } = await call(urlOf(node) + path, {
      method: body === undefined ? 'GET' : 'POST',
      body,
      ca: readFileSync(this.file('tls/ca.pem'), 'utf8'),
      headers: { authorization: `Bearer ${readFileSync(this.file('admin.key'), 'utf8').trim()}` },
    })
    assert.ok(status < 300, text)
    return text === '' ? null : JSON.parse(text)
  }

  /** The followers, and then the leader. */
  async byRole(): Promise<readonly [ClusterNode, ClusterNode, ClusterNode]> {
    const [first] = this.nodes as [ClusterNode]
    const leader = await until('a leader is known', async () => (await this.call(first, '/v1/cluster')).leader, 250)
    const sorted = this.nodes.toSorted((a, b) => Number(a.id === leader) - Number(b.id === leader))
    return sorted as [ClusterNode, ClusterNode, ClusterNode]
  }

  async restart(node: ClusterNode, flags: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.run(`holdfast can-stop ${node.id} --wait 5m`)
    await node.stop()
    this.#startNode(node, flags)
    await until(`${node.id} serves again`, () => this.call(node, '/v1/cluster'), 250)
  }

  /** Replaces the cluster with one that is restored from its backup. */
  async restore(flags: Readonly<Record<string, string>>): Promise<void> {
    await this.run('holdfast backup cluster.backup')
    await Promise.all(this.nodes.map((node) => node.kill()))
    for (const node of this.nodes) {
      rmSync(node.directory, { recursive: true })
      this.#startNode(node, { restore: this.file('cluster.backup'), ...flags })
    }
  }

  setFaults({ id }: ClusterNode, faults: HostFaults): void {
    writeFileSync(this.file('new.faults'), JSON.stringify(faults))
    renameSync(this.file('new.faults'), this.file(`${id}.faults`))
  }

  /** Starts a replica of the application, and waits until it works on a partition. */
  async startReplica(number: number): Promise<RunningProcess> {
    const env = { ...this.#variables, HOLDFAST_KEY_FILE: this.file('billing.key') }
    const args = [fromRoot('test/system/monitoring/end-to-end/replica.ts'), String(number)]
    const replica = new RunningProcess(spawnForTest(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe'] }))
    this.#t.teardown(() => replica.signal('SIGKILL'))
    await until(`replica ${number} has a partition`, async () => replica.out.includes('partition\n'), 250)
    return replica
  }

  /** A client with the application's key. */
  client(): LockClient {
    const credentials = { caFile: this.file('tls/ca.pem'), keyFile: this.file('billing.key') }
    return new LockClient({ endpoints: this.nodes.map(urlOf), onTrouble() {}, ...credentials })
  }

  #startNode(node: ClusterNode, flags: Readonly<Record<string, string>> = {}): void {
    const cert = this.file(`tls/${node.id}.pem`)
    const key = this.file(`tls/${node.id}.key`)
    const peerTls = { 'peer-cert': cert, 'peer-key': key, 'peer-ca': this.file('tls/ca.pem') }
    const httpTls = { 'http-url': urlOf(node), 'http-cert': cert, 'http-key': key }
    node.start({ ...peerTls, ...httpTls, ...patient, 'access-file': this.file('access.json'), ...flags })
  }
}

/** The label `instance` of a node. */
export function instanceOf({ place }: ClusterNode): string {
  return `127.0.0.1:${place.httpPort}`
}

function urlOf(node: ClusterNode): string {
  return `https://${instanceOf(node)}`
}

/** Waits until none of the alerts is active, injects a failure, and waits until each has fired with these labels. */
export async function expectAlerts(
  t: Test,
  prometheus: Prometheus,
  alerts: Readonly<Record<`Holdfast${string}`, Labels>>,
  inject: () => unknown,
): Promise<void> {
  const selectors = Object.entries(alerts).map(([alertname, labels]) =>
    Object.entries({ alertname, job: 'holdfast', ...labels })
      .map(([label, value]) => `${label}="${value}"`)
      .join(),
  )
  const exists = async (query: string) => (await prometheus.query(query)).length > 0
  for (const selector of selectors)
    await until(`${selector} is inactive`, async () => !(await exists(`ALERTS{${selector}}`)), 500)
  const injectedAtMs = performance.now()
  await inject()
  for (const selector of selectors) {
    const sinceInjection = () => `[${Math.ceil(performance.now() - injectedAtMs)}ms]`
    const hasFired = () => exists(`count_over_time(ALERTS{alertstate="firing",${selector}}${sinceInjection()})`)
    await t.resolves(until(`${selector} fires`, hasFired, 500), selector)
  }
}
