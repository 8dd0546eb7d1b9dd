// Starts real nginx and HAProxy with the configurations in docs/operations/proxies.md.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import type { Test } from 'tap'
import { ServerProcess } from '../support/processes/server-process.ts'
import { freePort } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { root } from '../support/compiled.ts'
import type { ProcessCluster } from '../support/processes/process-cluster.ts'

export interface Proxy {
  readonly directory: string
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
    writeFileSync(file, `global\n  stats socket ${directory}/stats\n${settings}`)
    return { program: 'haproxy', args: ['-db', '-f', file] }
  },
}

/** Returns the documented configuration for a proxy, with this test's addresses and files. A smaller cluster's nodes repeat. */
function documented(
  language: string,
  cluster: ProcessCluster,
  { port, pem, key }: { port: number; pem: string; key: string },
): string {
  const page = readFileSync(join(root, 'docs/operations/proxies.md'), 'utf8')
  const [, settings = ''] = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(page) ?? []
  return settings
    .replace(
      /10\.0\.0\.(\d):7100/g,
      (_, number: string) => `127.0.0.1:${cluster.nodes[(Number(number) - 1) % cluster.nodes.length]?.place.httpPort}`,
    )
    .replace(/listen 443|bind :443/, (words) => `${words.split(' ')[0]} 127.0.0.1:${port}`)
    .replace('/etc/ssl/locks.pem', pem)
    .replace('/etc/ssl/locks.key', key)
}

export async function startProxy(t: Test, name: keyof typeof proxies, cluster: ProcessCluster): Promise<Proxy> {
  const directory = temporaryDirectory(t)
  const [pem, key] = [join(directory, 'locks.pem'), join(directory, 'locks.key')]
  const names = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=IP:127.0.0.1']
  execFileSync(
    'openssl',
    [
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-keyout',
      key,
      '-out',
      pem,
      ...names,
    ],
    {
      stdio: 'ignore',
    },
  )
  const certificate = readFileSync(pem, 'utf8')
  // HAProxy needs the certificate and key in one file; nginx ignores the key in it.
  writeFileSync(pem, certificate + readFileSync(key, 'utf8'))
  const port = await freePort()
  const place = { directory, settings: documented(name, cluster, { port, pem, key }) }
  mkdirSync(directory, { recursive: true })
  const proxy = { directory, port, certificate }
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
export function sendRequest(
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
