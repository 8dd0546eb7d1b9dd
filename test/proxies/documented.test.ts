// Tests the configurations in docs/operations/proxies.md with real nginx and HAProxy in front of three nodes.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { holdfast, start } from '../cli/command-line.ts'
import { ServerProcess, freePort, serverDirectory } from '../guards-real/server-process.ts'
import { root } from '../support/compiled.ts'
import { call, lockUrl } from '../support/processes/http-client.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.start(t, 3)
const [node = cluster.node('n1')] = cluster.nodes

interface Proxy {
  readonly port: number
  /** The proxy's TLS certificate. */
  readonly certificate: string
}

type Start = (place: { readonly directory: string; readonly settings: string }) => {
  readonly program: string
  readonly args: readonly string[]
}

const proxies: Readonly<Record<'nginx' | 'haproxy', Start>> = {
  nginx: ({ directory, settings }) => {
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (name) => `${name}_temp_path ${join(directory, name)};`,
    )
    const file = join(directory, 'nginx.conf')
    const http = `http { access_log off; ${temporary.join(' ')}\n${settings} }`
    writeFileSync(file, `daemon off; master_process off; pid ${directory}/pid; events {}\n${http}`)
    return { program: 'nginx', args: ['-e', 'stderr', '-c', file] }
  },
  haproxy: ({ directory, settings }) => {
    const file = join(directory, 'haproxy.cfg')
    writeFileSync(file, settings)
    return { program: 'haproxy', args: ['-db', '-f', file] }
  },
}

/** Returns the documented configuration for a proxy, with this test's addresses and files substituted. */
function documented(language: string, { port, pem, key }: { port: number; pem: string; key: string }): string {
  const page = readFileSync(join(root, 'docs/operations/proxies.md'), 'utf8')
  const [, settings = ''] = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(page) ?? []
  return settings
    .replace(/10\.0\.0\.(\d):7100/g, (_, number: string) => `127.0.0.1:${cluster.node(`n${number}`).place.httpPort}`)
    .replace(/listen 443|bind :443/, (words) => `${words.split(' ')[0]} 127.0.0.1:${port}`)
    .replace('/etc/ssl/locks.pem', pem)
    .replace('/etc/ssl/locks.key', key)
}

async function startProxy(t: Test, name: keyof typeof proxies): Promise<Proxy> {
  const directory = serverDirectory(t)
  const [pem, key] = [join(directory, 'locks.pem'), join(directory, 'locks.key')]
  const names = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=IP:127.0.0.1']
  execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', pem, ...names], {
    stdio: 'ignore',
  })
  const certificate = readFileSync(pem, 'utf8')
  // HAProxy needs the certificate and key in one file; nginx ignores the key in it.
  writeFileSync(pem, certificate + readFileSync(key, 'utf8'))
  const port = await freePort()
  const place = { directory, settings: documented(name, { port, pem, key }) }
  mkdirSync(directory, { recursive: true })
  const proxy = { port, certificate }
  const isReady = async (): Promise<boolean> =>
    (await sendRequest(proxy, { path: '/readyz' }).catch(() => ({ status: 0 }))).status === 200
  await new ServerProcess(t, {
    name,
    ...proxies[name](place),
    folder: directory,
    stopSignal: 'SIGTERM',
    isReady,
  }).start()
  return proxy
}

interface RequestOptions {
  readonly path: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
}

/** A request through the proxy, as `curl` sends it. */
function sendRequest(
  { port, certificate: ca }: Proxy,
  { path, headers = {}, body }: RequestOptions,
): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const method = body === undefined ? 'GET' : 'POST'
    const type = body === undefined ? {} : { 'content-type': 'application/json' }
    const sent = request({ host: '127.0.0.1', port, ca, agent: false, method, path, headers: { ...headers, ...type } })
    sent.on('error', reject)
    sent.on('upgrade', ({ statusCode: status = 0 }, socket) => {
      socket.destroy()
      resolve({ status, text: '' })
    })
    sent.on('response', (response) => {
      let text = ''
      response.on('data', (chunk: Buffer) => (text += chunk.toString()))
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }))
    })
    sent.end(body === undefined ? undefined : JSON.stringify(body))
  })
}

t.jobs = 2
for (const name of ['nginx', 'haproxy'] as const) {
  t.test(
    `with the documented ${name} configuration, everything works as it does without a proxy`,
    { buffered: true },
    async (t) => {
      const proxy = await startProxy(t, name)
      const ca = join(serverDirectory(t), 'ca.pem')
      writeFileSync(ca, proxy.certificate)
      const lock = `${name}/a b/%2F`
      const environment = { HOLDFAST_ENDPOINTS: `https://127.0.0.1:${proxy.port}`, NODE_EXTRA_CA_CERTS: ca }

      const upgrade = { connection: 'Upgrade', upgrade: 'holdfast-calls' }
      t.equal((await sendRequest(proxy, { path: '/v1/calls', headers: upgrade })).status, 101)

      const watch = start(t, ['watch', '--events', lock], environment)
      await watch.waitForOutput('synced')

      const first = start(t, ['run', lock, '--', 'sh', '-c', 'echo first; sleep 70'], environment)
      await first.waitForOutput('first')
      await watch.waitForOutput('granted')
      const path = `/v1/locks/${encodeURIComponent(lock)}`
      t.match(JSON.parse((await sendRequest(proxy, { path })).text), { lock, holders: [{}] })
      const next = holdfast(t, ['run', '--wait', '5m', lock, '--', 'echo', 'second'], environment)
      await until('it waits', async () => {
        const { body } = await call(`${node.url}${path}`, { method: 'GET' })
        return body['queueLength'] === 1
      })
      // Wait for longer than the proxies' default timeout.
      const body = { waitMs: 62_000 }
      t.equal((await sendRequest(proxy, { path: `${path}/acquire`, body })).status, 423)
      t.match(await first.ended, { code: 0, err: '' })
      t.match(await next, { code: 0, out: 'second\n', err: '' })
      await watch.waitForOutput(/released[^]*released/)
      watch.signal('SIGINT')
      t.same((await watch.ended).out.match(/reset|synced/g), ['reset', 'synced'], 'one stream has brought all events')
      t.equal((await call(lockUrl(node.url, lock, 'acquire'), { body: {} })).status, 200)
    },
  )
}
