// What one connection case works with: a gateway, the client's files and variables, and an adapter process of its own.
import assert from 'node:assert/strict'
import { renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { CertificateWithKey } from '../../../../src/tls/generate-certificates.ts'
import { call } from '../../../support/processes/http-client.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { startAdapter } from '../adapter-process.ts'
import type { Adapter, Channel } from '../adapter-process.ts'
import type { Testbed } from '../cell.ts'
import { hasFeature } from '../protocol.ts'
import type { EnvironmentStart, Report } from '../protocol.ts'
import type { Certificates } from './certificates.ts'
import { TlsGateway } from './tls-gateway.ts'

/** The variable of each is `HOLDFAST_<name>_FILE`. */
export type FileName = 'KEY' | 'CA' | 'HEADERS' | 'CLIENT_CERT' | 'CLIENT_KEY'

/** Every access key and header value of the cases contains this. */
export const secret = '5ec2e75ec2e75ec2'

const ttlMs = 15_000
/** The timeout of a call that is expected to fail. */
const timeoutMs = 5000

/** A lease this long is neither renewed nor expires during a case. */
export const longTtlMs = 600_000

export interface Stage {
  readonly t: Test
  readonly testbed: Testbed
  readonly certificates: Certificates
  readonly command: readonly string[]
  readonly lock: string
}

export class Scene implements Disposable {
  readonly gateway: TlsGateway
  /** The client's environment. Changes have no effect once it has started. */
  readonly variables: Record<string, string> = {}
  readonly #stage: Stage
  readonly #directory: string
  readonly #gateways: TlsGateway[]
  /** The reports of the holder, and the errors of other calls. */
  readonly #reports: Report[] = []
  readonly #errors: string[] = []
  #adapter: Adapter | null = null
  #holder: Channel | null = null
  #savedFiles = 0
  #calls = 0

  private constructor(stage: Stage, gateway: TlsGateway) {
    this.gateway = gateway
    this.#gateways = [gateway]
    this.#stage = stage
    this.#directory = temporaryDirectory(stage.t)
    this.variables['HOLDFAST_ENDPOINTS'] = gateway.origin
    this.write('CA', stage.certificates.ca)
  }

  /** At first, the client trusts the gateway, which requires nothing. */
  static async open(stage: Stage): Promise<Scene> {
    return new Scene(stage, await openGateway(stage))
  }

  get lock(): string {
    return this.#stage.lock
  }

  get log(): string {
    return this.#adapter?.log() ?? ''
  }

  async addGateway(options: { readonly sendsAlert?: boolean } = {}): Promise<TlsGateway> {
    const gateway = await openGateway(this.#stage, options)
    this.#gateways.push(gateway)
    return gateway
  }

  pathOf(name: FileName): string {
    return join(this.#directory, name.toLowerCase())
  }

  /** Writes a new file, and returns its path. */
  save(content: string | Buffer, name = `saved-${this.#savedFiles++}`): string {
    const path = join(this.#directory, name)
    writeFileSync(path, content)
    return path
  }

  /** Sets the file's variable, and replaces the file as Kubernetes does, by swapping a symbolic link. */
  write(name: FileName, content: string | Buffer): void {
    this.link(name, this.save(content))
  }

  /** Like `write`, for a file that has been saved. */
  link(name: FileName, saved: string): void {
    const path = this.pathOf(name)
    symlinkSync(saved, `${path}.next`)
    renameSync(`${path}.next`, path)
    this.variables[`HOLDFAST_${name}_FILE`] = path
    if (name.startsWith('CLIENT_')) this.variables['HOLDFAST_PRESENT_CLIENT_CERT'] ??= 'true'
  }

  remove(name: FileName): void {
    rmSync(this.pathOf(name))
  }

  /** Gives the client this certificate, and makes the gateway accept no other. */
  useClientCertificate({ certificate, key }: CertificateWithKey): void {
    this.write('CLIENT_CERT', certificate)
    this.write('CLIENT_KEY', key)
    this.gateway.clientCertificate = certificate
  }

  /** Acquires and releases the lock at the node itself, whose endpoint starts with `http`. */
  async locksWithoutTls(): Promise<void> {
    const { url, keys } = this.#stage.testbed
    Object.assign(this.variables, { HOLDFAST_ENDPOINTS: url, HOLDFAST_KEY: keys.allowed })
    await this.acquire()
    await this.release()
  }

  /** Acquires the lock, keeps it through a renewal on a new connection, and releases it. */
  async keepsLock(): Promise<void> {
    await this.acquire()
    await this.renew()
    await this.release()
  }

  async acquire(options: Partial<EnvironmentStart> = {}): Promise<void> {
    this.#holder = await this.start(options)
    const report = await this.#holder.next()
    assert.equal(report.report, 'started', `the lock was not acquired: ${JSON.stringify(report)}`)
    this.#holder.listen((later) => this.#reports.push(later))
  }

  /** Closes all connections, and waits for a successful renewal. */
  async renew(): Promise<void> {
    this.gateway.disconnect()
    await this.awaitRenewal()
  }

  /** Waits for a successful renewal since the gateway last closed all connections. */
  async awaitRenewal(): Promise<void> {
    await until('the lock is renewed', async () => this.gateway.hasExtendedLease || this.#reports.length > 0)
    assert.deepEqual(this.#reports, [], `the lock was lost: ${JSON.stringify(this.#reports)}`)
  }

  async release(): Promise<void> {
    this.endWork()
    await this.awaitRelease()
  }

  endWork(): void {
    this.#holder?.send({ command: 'return' })
  }

  async awaitRelease(): Promise<void> {
    await until('the call has ended', async () => this.#reports.length > 0)
    assert.deepEqual(this.#reports, [{ report: 'settled', code: null }])
  }

  async whileStopped(action: () => Promise<void>): Promise<void> {
    this.#adapter?.signal('SIGSTOP')
    await action()
    this.#adapter?.signal('SIGCONT')
  }

  /** Closes all connections, and waits until the client reports that it cannot renew the lock. */
  async losesLock(): Promise<void> {
    this.gateway.disconnect()
    await until('the lock is lost', async () => this.gateway.hasExtendedLease || this.#reports.length > 0)
    assert(!this.gateway.hasExtendedLease, 'the lock was renewed')
  }

  /** Expects the creation of the client or its first call to fail, with a message that matches all patterns. */
  async fails(...causes: readonly RegExp[]): Promise<void> {
    const channel = await this.start({ timeoutMs })
    const report = await channel.next()
    assert(report.report === 'settled' && report.code !== null, `the call did not fail: ${JSON.stringify(report)}`)
    const { message = '' } = report
    this.#errors.push(message)
    for (const cause of causes) assert.match(message, new RegExp(cause, 'i'))
  }

  /** Expects exactly one line of the log to match all patterns. */
  async warnsOnce(...patterns: readonly RegExp[]): Promise<void> {
    const matches = (line: string): boolean => patterns.every((pattern) => new RegExp(pattern, 'i').test(line))
    const count = (): number => this.log.split('\n').filter(matches).length
    await until(`a warning matches ${patterns.join(' and ')}`, async () => count() > 0)
    assert.equal(count(), 1, `the warning that matches ${patterns.join(' and ')} is repeated`)
  }

  assertNoSecretLeaked(...otherSecrets: readonly string[]): void {
    const output = [this.log, ...this.#errors, JSON.stringify(this.#reports)].join('\n')
    const keyLines = Object.values(this.#stage.certificates.clients).flatMap(({ key }) => key.match(/^\S{64}$/gm) ?? [])
    for (const text of [secret, ...keyLines, ...otherSecrets])
      assert(!output.includes(text), `the output has a secret: ${output}`)
  }

  [Symbol.dispose](): void {
    this.#adapter?.signal('SIGKILL')
    for (const gateway of this.#gateways) gateway.close()
  }

  /** Calls the node without the gateway, and returns the body of its successful response. */
  async callNode<Body>(path: string, body?: object): Promise<Body> {
    const { url, keys } = this.#stage.testbed
    const headers = { authorization: `Bearer ${keys.allowed}` }
    const response = await call(url + path, body === undefined ? { method: 'GET', headers } : { body, headers })
    assert.equal(response.status, 200, JSON.stringify(response.body))
    return response.body as Body
  }

  /** Starts a call, by default `withLock` for the scene's lock. The first call also starts the client. */
  async start(options: Partial<EnvironmentStart> = {}): Promise<Channel> {
    const { t, command, lock } = this.#stage
    this.#adapter ??= await startAdapter(t, command, this.variables)
    assert(hasFeature(this.#adapter, 'environment'), 'the adapter lacks the feature environment')
    const channel = this.#adapter.channel(`call ${this.#calls++}`)
    channel.send({
      command: 'start',
      environment: true,
      recipe: 'withLock',
      mode: 'exclusive',
      lock,
      ttlMs,
      ...options,
    })
    return channel
  }
}

function openGateway({ testbed, certificates }: Stage, options = {}): Promise<TlsGateway> {
  return TlsGateway.open({ testbed, identity: certificates.servers.valid, clientCa: certificates.plainCa, ...options })
}
