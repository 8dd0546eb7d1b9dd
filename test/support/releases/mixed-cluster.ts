// A cluster of real processes in which each member can switch to another build and keep its data directory. If the first
// build supports it, the cluster requires TLS and access keys, with files that were written by that build's CLI.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { callCluster } from '../processes/http-client.ts'
import type { HttpResponse, HttpCall } from '../processes/http-client.ts'
import { ClusterNode, freePort, ProcessCluster, until } from '../processes/process-cluster.ts'
import { withRedis } from '../processes/redis-command.ts'
import type { NodeAddress } from '../processes/process-cluster.ts'
import { current, fileOf, isAtLeast, startScript } from './builds.ts'
import type { Build } from './builds.ts'

type Flags = Readonly<Record<string, string>>

export interface ClusterOptions {
  /** Flags for every start of a node. */
  readonly flags?: Flags
  /** With false, the cluster has neither TLS nor access keys. */
  readonly isSecure?: boolean
  /** The TTL of the locks whose renewal or loss a test waits for. */
  readonly ttlMs?: number
}

/** With these flags, the builds compare their digests and send each other snapshots. */
export const frequentCheckpoints: Flags = { 'checkpoint-entries': '40', 'log-tail-bytes': '2000' }

/** Every poll opens a connection, which takes CPU time away from a node that is starting. */
const pollMs = 150

export class MixedCluster {
  members: readonly Member[] = []
  readonly credentials: Credentials | null
  readonly ttlMs: number
  readonly #t: Test
  readonly #layout: ProcessCluster
  readonly #flags: Flags

  private constructor(t: Test, layout: ProcessCluster, credentials: Credentials | null, options: ClusterOptions) {
    // The default TTL is longer than a restart, and short enough for several renewals during an upgrade.
    const { flags, ttlMs = 8000 } = options
    this.credentials = credentials
    this.ttlMs = ttlMs
    this.#t = t
    this.#layout = layout
    this.#flags = { ...credentials?.flags, ...flags }
  }

  /** Creates a cluster that `build` can run, and starts no process. */
  static async prepare(t: Test, build: Build, size: number, options: ClusterOptions = {}): Promise<MixedCluster> {
    const credentials = isAtLeast(build, '0.2.0') && options.isSecure !== false ? await credentialsFrom(build) : null
    const layout = await ProcessCluster.prepare(t, size)
    const cluster = new MixedCluster(t, layout, credentials, options)
    cluster.members = await Promise.all(layout.nodes.map(({ place }) => cluster.#createMember(place)))
    return cluster
  }

  static async start(t: Test, build: Build, options: ClusterOptions = {}): Promise<MixedCluster> {
    const cluster = await MixedCluster.prepare(t, build, 3, options)
    await cluster.restartAll(build)
    await cluster.reachesVersion(build.clusterVersion)
    return cluster
  }

  get directory(): string {
    return this.#layout.directory
  }

  get endpoints(): readonly string[] {
    return this.members.map(({ url }) => url)
  }

  /** What `LockClient` needs to connect. */
  get clientOptions() {
    const { endpoints, credentials } = this
    return { endpoints, ...(credentials && { caFile: credentials.caFile, key: credentials.adminKey }) }
  }

  /** The environment variables with which the CLI and every client connect. */
  get clientVariables(): Readonly<Record<string, string>> {
    const { endpoints, caFile, key } = this.clientOptions
    return {
      HOLDFAST_ENDPOINTS: endpoints.join(),
      ...(caFile && key ? { HOLDFAST_CA_FILE: caFile, HOLDFAST_KEY: key } : {}),
    }
  }

  /** What `call` needs to connect. */
  get callOptions(): HttpCall {
    const { credentials } = this
    return credentials ? { ca: credentials.ca, headers: { authorization: `Bearer ${credentials.adminKey}` } } : {}
  }

  member(position: number): Member {
    const member = this.members[position]
    if (member === undefined) throw new Error(`the cluster has no member at position ${position}`)
    return member
  }

  /** Starts the CLI of a build, connected to this cluster. */
  startCli(build: Build, args: readonly string[]) {
    const started = startScript([fileOf(build, 'cli/main.js'), ...args], this.clientVariables)
    this.#t.teardown(() => started.child.kill('SIGKILL'))
    return started
  }

  /** Kills all members at once, and starts them with `build`. */
  async restartAll(build: Build, flags: Flags = {}): Promise<void> {
    await Promise.all(this.members.map(({ node }) => node.kill()))
    for (const member of this.members) member.start(build, flags)
    await Promise.all(this.members.map((member) => member.ready()))
  }

  async reachesVersion(version: number): Promise<void> {
    for (const member of this.members)
      await until(`${member.id} is at cluster version ${version}`, async () => (await member.version()) === version)
  }

  /** Finalizes the upgrade to the current build, which all members must run. */
  async finalize(): Promise<void> {
    const finalize = () => this.member(0).post('/v1/cluster/finalize-upgrade')
    await until('the upgrade is finalized', async () => (await finalize()).status === 200, pollMs)
    await this.reachesVersion(current.clusterVersion)
  }

  async transferTo(member: Member): Promise<void> {
    await until(
      `${member.id} is the leader`,
      async () => {
        if ((await member.get('/v1/cluster')).body['leader'] === member.id) return true
        await member.post('/v1/cluster/transfer', { to: member.id })
        return false
      },
      pollMs,
    )
  }

  /** Switches the members to `build` one by one. On the way, each of the two builds leads followers of the other. */
  async roll(build: Build, progress: () => Promise<void>, beforeLast = async () => {}): Promise<void> {
    const first = this.member(0)
    const second = this.member(1)
    const last = this.member(2)
    await first.switchTo(build)
    await this.transferTo(first)
    await progress()
    await second.switchTo(build)
    await this.transferTo(last)
    await progress()
    await beforeLast()
    await last.switchTo(build)
    await progress()
  }

  /** Starts a node that waits to be added. */
  async startJoiner(id: string, build: Build): Promise<Member> {
    const place = { id, httpPort: await freePort(), peerPort: await freePort() }
    const contacts = this.members.map(({ peerAddress }) => peerAddress).join()
    const joiner = await this.#createMember(place, { join: contacts, 'peer-address': `127.0.0.1:${place.peerPort}` })
    joiner.start(build)
    await until(`${id} is up`, async () => (await joiner.get('/healthz')).status === 200, pollMs)
    return joiner
  }

  /** Adds n4 and removes n1, so that the membership is known only from the log and the checkpoints. */
  async replaceFirstMember(build: Build): Promise<void> {
    const removed = this.member(0)
    const added = await this.startJoiner('n4', build)
    const change = async (...args: readonly string[]): Promise<void> => {
      const { code, err } = await this.startCli(build, ['members', ...args]).exit
      if (code !== 0) throw new Error(`members ${args.join(' ')} exited with ${code}: ${err}`)
    }
    await change('add', added.id, added.peerAddress)
    await change('remove', removed.id)
    await removed.node.exited()
    this.members = [...this.members.slice(1), added]
    await Promise.all(this.members.map((member) => member.ready()))
  }

  async #createMember(place: NodeAddress, flags: Flags = {}): Promise<Member> {
    const ports = { ...place, redisPort: await freePort() }
    const member = new Member(ports, this.#layout, { ...this.#flags, ...flags }, this.callOptions)
    this.#t.teardown(() => member.node.kill())
    return member
  }
}

export class Member {
  readonly id: string
  readonly url: string
  readonly peerAddress: string
  readonly redisPort: number
  /** The latest process. */
  node: ClusterNode
  readonly #layout: ProcessCluster
  readonly #flags: Flags
  readonly #callOptions: HttpCall

  constructor(place: NodeAddress & { redisPort: number }, layout: ProcessCluster, flags: Flags, callOptions: HttpCall) {
    this.id = place.id
    this.url = `${callOptions.ca === undefined ? 'http' : 'https'}://127.0.0.1:${place.httpPort}`
    this.peerAddress = `127.0.0.1:${place.peerPort}`
    this.node = new ClusterNode(place, layout.members, layout.directory)
    this.#layout = layout
    this.#flags = flags
    this.#callOptions = callOptions
    this.redisPort = place.redisPort
  }

  start(build: Build, flags: Flags = {}): void {
    const { members, directory: folder } = this.#layout
    this.node = new ClusterNode(this.node.place, members, folder, { program: fileOf(build, 'main.js') })
    const redis = isAtLeast(build, '0.3.0') && { redis: `127.0.0.1:${this.redisPort}` }
    this.node.start({ ...this.#flags, ...redis, ...flags })
  }

  async ready(): Promise<void> {
    const exited = this.node.exited().then((code) => new Error(`${this.id} exited with ${code}:\n${this.node.log}`))
    const ready = until(`${this.id} is ready`, async () => (await this.get('/readyz')).status === 200, pollMs)
    const outcome = await Promise.race([ready, exited])
    if (outcome instanceof Error) throw outcome
  }

  async stop(): Promise<void> {
    const code = await this.node.stop()
    // On a busy machine, a graceful shutdown may exceed its time limit.
    if (code !== 0 && code !== exitCodes.stop_cut_short.code)
      throw new Error(`${this.id} exited with ${code}:\n${this.node.log}`)
  }

  async switchTo(build: Build): Promise<void> {
    await this.stop()
    this.start(build)
    await this.ready()
  }

  /** Writes entries until it has a checkpoint of everything that it has applied so far. See `frequentCheckpoints`. */
  async checkpoint(): Promise<void> {
    const view = async () => (await this.get('/v1/cluster')).body as { appliedIndex: number; digest: { index: number } }
    const { appliedIndex } = await view()
    await until('there is a new checkpoint', async () => {
      await this.post('/v1/locks/filler/acquire', { ttlMs: 1000 })
      return (await view()).digest.index >= appliedIndex
    })
  }

  /** The cluster version. 0.1.0 reports none. */
  async version(): Promise<unknown> {
    return (await this.get('/v1/cluster')).body['version'] ?? 1
  }

  call(path: string, request: HttpCall): Promise<HttpResponse> {
    const headers = { ...this.#callOptions.headers, ...request.headers }
    return callCluster(`${this.url}${path}`, { ...this.#callOptions, ...request, headers })
  }

  /** Sends one command to the Redis port. A string in the reply has one character for each byte. */
  async redis(command: string, ...args: (string | number | Buffer)[]): Promise<unknown> {
    const { ca, headers } = this.#callOptions
    const secure = ca !== undefined && {
      tls: { ca },
      password: headers?.['authorization']?.replace('Bearer ', '') ?? '',
    }
    const reply = await withRedis({ port: this.redisPort, ...secure }, (client) => client.callBuffer(command, args))
    return Buffer.isBuffer(reply) ? reply.toString('latin1') : reply
  }

  get(path: string): Promise<HttpResponse> {
    return this.call(path, { method: 'GET' })
  }

  post(path: string, body: object = {}): Promise<HttpResponse> {
    return this.call(path, { body })
  }
}

type Credentials = Awaited<ReturnType<typeof createCredentials>>

const credentialsByBuild = new Map<Build, Credentials>()

async function credentialsFrom(build: Build): Promise<Credentials> {
  const credentials = credentialsByBuild.get(build) ?? (await createCredentials(build))
  credentialsByBuild.set(build, credentials)
  return credentials
}

async function createCredentials(build: Build) {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-test-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  const holdfast = async (...args: readonly string[]): Promise<string> => {
    const { code, out, err } = await startScript([fileOf(build, 'cli/main.js'), ...args]).exit
    if (code !== 0) throw new Error(`${args.join(' ')} exited with ${code}: ${err}`)
    return out.trim()
  }
  const caFile = join(directory, 'ca.pem')
  const accessFile = join(directory, 'access.json')
  const cert = join(directory, 'n1.pem')
  const key = join(directory, 'n1.key')
  await holdfast('tls', 'ca', '--dir', directory)
  await holdfast('tls', 'cert', 'n1', 'n2', 'n3', 'n4', 'n5', '--dir', directory)
  return {
    caFile,
    ca: readFileSync(caFile, 'utf8'),
    adminKey: await holdfast('key', 'add', 'admin', '--administer', '--file', accessFile),
    /** May acquire any lock, but may not touch what the admin holds. */
    tenantKey: await holdfast('key', 'add', 'tenant', '--hold', '*', '--file', accessFile),
    flags: {
      ...{ 'http-cert': cert, 'http-key': key, 'peer-cert': cert, 'peer-key': key },
      ...{ 'peer-ca': caFile, 'access-file': accessFile },
    },
  }
}
