// Creates applications that have a tarball of Holdfast and the packages of packages.json. Those packages are too large
// to install for each test, or for every contributor, so the suite installs them once into the cache.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { root } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { authority, certificate } from '../../support/tls/test-certificates.ts'

export const packages = join(root, 'node_modules/.cache/holdfast-applications/node_modules')

type Variables = Readonly<Record<string, string>>

export class Application {
  readonly directory: string
  readonly #t: Test

  /** Unpacks the tarball under the name `holdfast`, whichever package it contains. */
  constructor(t: Test, tarball: string) {
    const outer = mkdtempSync(join(tmpdir(), 'holdfast-application-'))
    t.teardown(() => rmSync(outer, { recursive: true, force: true }))
    this.#t = t
    this.directory = join(outer, 'packages/application')
    const holdfast = join(this.directory, 'node_modules/holdfast')
    mkdirSync(holdfast, { recursive: true })
    execFileSync('tar', ['-xzf', tarball, '-C', holdfast, '--strip-components=1'])
    // Node.js searches the parent directories: first the cached packages, and then the dependencies of the server.
    symlinkSync(packages, join(outer, 'packages/node_modules'))
    symlinkSync(join(root, 'node_modules'), join(outer, 'node_modules'))
    cpSync(join(root, 'test/integrations/applications/programs'), this.directory, { recursive: true })
    this.write('package.json', '{}')
  }

  write(file: string, text: string): string {
    writeFileSync(join(this.directory, file), text)
    return join(this.directory, file)
  }

  /** Starts Node.js with only these variables, so that no tracer finds an agent or a cloud to report to. */
  start(args: readonly string[], variables: Variables = {}) {
    const env = { PATH: process.env['PATH'], NO_COLOR: '1', ...variables }
    const child = spawnForTest(process.execPath, args, { cwd: this.directory, env, stdio: 'pipe' })
    this.#t.teardown(() => child.kill('SIGKILL'))
    const output = { out: '', err: '' }
    child.stdout.on('data', (text: Buffer) => (output.out += text.toString()))
    child.stderr.on('data', (text: Buffer) => (output.err += text.toString()))
    return { child, output, exit: once(child, 'close').then(([code]) => ({ code, ...output })) }
  }

  /** Runs Node.js to its end and returns its standard output. Throws if it fails. */
  async run(args: readonly string[], variables: Variables = {}): Promise<string> {
    const { code, out, err } = await this.start(args, variables).exit
    if (code !== 0) throw new Error(`${args.join(' ')} exited with ${code}:\n${out}\n${err}`)
    return out
  }

  /** Starts a cluster that requires TLS and a key. Returns it with the variables that its clients need. */
  async startCluster(t: Test) {
    const ca = await authority()
    const { certificate: cert, key } = await certificate(ca, ['127.0.0.1'])
    const identities = { shop: { hold: ['*'], operate: ['*'] } }
    const cluster = await TestCluster.start({ nodes: 1, identities, tls: { cert, key } })
    t.teardown(() => cluster.stop())
    const caFile = this.write('ca.pem', ca.certificate)
    const variables = {
      HOLDFAST_ENDPOINTS: cluster.endpoints.join(),
      HOLDFAST_KEY: cluster.keyOf('shop'),
      HOLDFAST_CA_FILE: caFile,
    }
    return { cluster, variables, client: cluster.client({ key: variables.HOLDFAST_KEY, caFile }) }
  }
}
