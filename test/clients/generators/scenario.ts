// The scenario that every generated client runs. Its program is both the holder of a lock and the waiter, and prints what
// it reads in each step. It runs against a real node, and then through a proxy that responds like a later release.
import { once } from 'node:events'
import { cpSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json, text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { commandsBelow } from '../../support/docs/pages.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

export const packages = join(root, 'node_modules/.cache/holdfast-generators')

/** The name needs percent-encoding, in which a space is not a plus sign. */
const lock = 'reports/a b+c'
const requestId = 'generated-client-0123456789'

/** A copy of a directory with a program, beside the OpenAPI document of a running node. */
export class Project {
  readonly directory: string
  readonly #url: string

  private constructor(directory: string, url: string) {
    this.directory = directory
    this.#url = url
  }

  static async create(t: Test, language: 'typescript' | 'go' | 'java'): Promise<Project> {
    const { url } = await (await ProcessCluster.start(t, 1)).leader()
    const directory = temporaryDirectory(t)
    cpSync(join(root, 'test/clients/generators', language), directory, { recursive: true })
    writeFileSync(join(directory, 'openapi.json'), (await call(`${url}/openapi.json`, { method: 'GET' })).text)
    return new Project(directory, url)
  }

  /** Runs the guide's command for this generator. */
  async generate(generator: string): Promise<void> {
    const commands = commandsBelow('docs/reference/generated-clients.md', 'Generate a client').split(/(?<!\\)\n/)
    const command = commands.find((line) => line.includes(generator))
    if (command === undefined) throw new Error(`the guide has no command for ${generator}`)
    await this.run('sh', '-c', command)
  }

  /** Returns the standard output of a program, which must not download anything. Throws if it fails. */
  async run(program: string, ...args: readonly string[]): Promise<string> {
    const env = { ...process.env, GOPROXY: 'off', npm_config_offline: 'true' }
    const child = spawnForTest(program, args, { cwd: this.directory, env, stdio: ['ignore', 'pipe', 'pipe'] })
    const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    if (code !== 0) throw new Error(`${program} ${args.join(' ')} exited with ${code}:\n${out}\n${err}`)
    return out
  }

  /** Checks the compiled program. Its last arguments are a URL, the name of a lock and the waiter's request ID. */
  async check(t: Test, program: string, ...args: readonly string[]): Promise<void> {
    const first = tokenIn(await call(lockUrl(this.#url, 'first', 'acquire'), { body: {} })) + 1
    const current = await this.run(program, ...args, this.#url, lock, requestId)
    t.equal(current, transcript(first, 'token_stale'), 'this release')

    const later = await startLaterRelease(t, this.#url)
    const output = await this.run(program, ...args, later.url, lock, `${requestId}-2`)
    t.equal(output, transcript(first + 2, 'future_code'), 'a release with a new field, enum value and error code')

    const path = `/v1/locks/${encodeURIComponent(lock)}`
    const wait = { requestId: `${requestId}-2`, ttlMs: 600_000, waitMs: 600_000, pollMs: 100 }
    const expected = [
      [`${path}/acquire`, { ttlMs: 600_000 }],
      [`${path}/acquire`, wait],
      [`${path}/renew`, { token: first + 2 }],
      [`${path}/release`, { token: first + 2 }],
      [`${path}/acquire`, wait],
      [`${path}/release`, { token: first + 3 }],
      [`${path}/renew`, { token: first + 3 }],
    ]
    t.strictSame(later.requests, expected, 'the client sends only the fields that the program sets')
    t.match((await call(this.#url + path, { method: 'GET' })).body, { holders: [], queueLength: 0 }, 'the lock is free')
  }
}

function transcript(token: number, code: string): string {
  return `granted ${token} ${lock}
queued 1
renewed ${token}
released true
granted ${token + 1} ${lock}
released true
rejected 412 ${code}
`
}

/** Forwards POST requests and records them. Every response gains a field, and a problem gets unknown values. */
async function startLaterRelease(t: Test, nodeUrl: string) {
  const requests: [path: string, body: unknown][] = []
  async function forward(request: IncomingMessage) {
    const path = request.url ?? ''
    const body = await json(request)
    // Encoders differ in the characters that they leave as they are, and a node takes a null field as absent.
    const normalPath = path.replace(/[^/]+/g, (segment) => encodeURIComponent(decodeURIComponent(segment)))
    const fields = Object.entries(Object(body)).filter(([, value]) => value !== null)
    requests.push([normalPath, Object.fromEntries(fields)])
    return call(nodeUrl + path, { body })
  }
  const server = createServer((request, response) => {
    forward(request).then(
      ({ status, headers, body }) => {
        const values = status >= 400 && { code: 'future_code', endedBy: 'future_cause' }
        response.writeHead(status, { 'content-type': String(headers['content-type']) })
        response.end(JSON.stringify({ ...body, ...values, futureField: { count: 1 } }))
      },
      (error) => response.writeHead(502).end(String(error)),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests }
}
