// Starts real nginx and HAProxy with the configurations in docs/operations/proxies.md.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import type { Agent } from 'node:https'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import type { Test } from 'tap'
import { ServerProcess } from '../processes/server-process.ts'
import { freePort } from '../processes/process-cluster.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { authority, certificate } from '../tls/test-certificates.ts'
import { root } from '../checkout.ts'

export type ProxyName = 'haproxy' | 'nginx'

/** The nodes behind a proxy. Their certificates must have the host names of the production guide. */
export interface Upstream {
  /** The client ports of n1, n2 and n3 on loopback. */
  readonly ports: readonly number[]
  readonly caFile: string
}

type ProxyFiles = Readonly<
  Record<'ca' | 'certificate' | 'key' | 'clientCa' | 'clientCertificate' | 'clientKey', string>
>

export interface Proxy {
  readonly directory: string
  /** The endpoint, with the path prefix of the configuration. */
  readonly url: string
  readonly files: ProxyFiles
  /** The environment of a client, except for its access key. */
  readonly variables: Readonly<Record<string, string>>
  /** Closes all connections, and reads the files again. The port stays the same. */
  restart(): Promise<void>
}

type Start = (place: { readonly directory: string; readonly settings: string }) => {
  readonly program: string
  readonly args: readonly string[]
}

const proxies: Readonly<Record<ProxyName, Start>> = {
  nginx: ({ directory, settings }) => {
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (name) => `${name}_temp_path ${join(directory, name)};`,
    )
    const file = join(directory, 'nginx.conf')
    const http = `http { access_log off; ${temporary.join(' ')}\n${settings} }`
    const events = 'events { worker_connections 8192; }'
    writeFileSync(file, `daemon off; master_process off; pid ${directory}/pid; ${events}\n${http}`)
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
  language: ProxyName,
  { ports, caFile }: Upstream,
  { port, files }: { port: number; files: ProxyFiles },
): string {
  const page = readFileSync(join(root, 'docs/operations/proxies.md'), 'utf8')
  const [, settings = ''] = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(page) ?? []
  return settings
    .replace(/10\.0\.0\.(\d):7100/g, (_, number: string) => `127.0.0.1:${ports[(Number(number) - 1) % ports.length]}`)
    .replace(/listen 443|bind :443/, (words) => `${words.split(' ')[0]} 127.0.0.1:${port}`)
    .replace('/etc/ssl/locks.pem', files.certificate)
    .replace('/etc/ssl/locks.key', files.key)
    .replace('/etc/ssl/clients-ca.pem', files.clientCa)
    .replace('/etc/holdfast/ca.pem', caFile)
}

async function writeCertificates(directory: string): Promise<ProxyFiles> {
  const write = (name: string, content: string): string => {
    writeFileSync(join(directory, name), content)
    return join(directory, name)
  }
  const ca = await authority()
  const server = await certificate(ca, ['127.0.0.1'])
  const client = await certificate(ca, ['client'])
  return {
    ca: write('ca.pem', ca.certificate),
    // HAProxy needs the certificate and key in one file; nginx ignores the key in it.
    certificate: write('locks.pem', server.certificate + server.key),
    key: write('locks.key', server.key),
    clientCa: write('clients-ca.pem', ca.certificate),
    clientCertificate: write('client.pem', client.certificate),
    clientKey: write('client.key', client.key),
  }
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', () => resolve(false))
  })
}

/** Resolves when the proxy accepts connections, whatever the state of the nodes. */
export async function startProxy(t: Pick<Test, 'teardown'>, name: ProxyName, upstream: Upstream): Promise<Proxy> {
  const directory = temporaryDirectory(t)
  const files = await writeCertificates(directory)
  const port = await freePort()
  const url = `https://127.0.0.1:${port}${name === 'nginx' ? '/locks' : ''}`
  const place = { directory, settings: documented(name, upstream, { port, files }) }
  const server = new ServerProcess(t, {
    name,
    ...proxies[name](place),
    folder: directory,
    stopSignal: 'SIGTERM',
    isReady: () => isListening(port),
  })
  await server.start()
  const variables = {
    HOLDFAST_ENDPOINTS: url,
    HOLDFAST_CA_FILE: files.ca,
    HOLDFAST_PRESENT_CLIENT_CERT: 'true',
    HOLDFAST_CLIENT_CERT_FILE: files.clientCertificate,
    HOLDFAST_CLIENT_KEY_FILE: files.clientKey,
  }
  return { directory, url, files, variables, restart: () => server.kill().then(() => server.start()) }
}

/** Reads a value from HAProxy's statistics. */
export async function readStatistic(
  { directory }: Proxy,
  row: string,
  column: 'act' | 'scur' | 'stot' | 'status',
): Promise<string> {
  const lines = (await readText(connect(join(directory, 'stats')).end('show stat\n'))).split('\n')
  const [names = [], ...rows] = lines.map((line) => line.split(','))
  return rows.find((cells) => cells[1] === row)?.[names.indexOf(column)] ?? assert.fail(`no ${column} of ${row}`)
}

interface RequestOptions {
  /** By default, the request has a connection of its own. */
  readonly agent?: Agent
  readonly path: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
}

/** A request through the proxy, as `curl` sends it. */
export function sendRequest(
  { url, files }: Pick<Proxy, 'url' | 'files'>,
  { agent, path, headers = {}, body }: RequestOptions,
): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const method = body === undefined ? 'GET' : 'POST'
    const type = body === undefined ? {} : { 'content-type': 'application/json' }
    const tls = {
      ca: readFileSync(files.ca),
      cert: readFileSync(files.clientCertificate),
      key: readFileSync(files.clientKey),
    }
    const sent = request(url + path, { ...tls, agent: agent ?? false, method, headers: { ...headers, ...type } })
    sent.on('error', reject)
    sent.on('upgrade', ({ statusCode: status = 0 }, socket) => {
      socket.destroy()
      resolve({ status, text: '' })
    })
    sent.on('response', (response) => {
      let text = ''
      response.on('data', (chunk: Buffer) => (text += chunk.toString()))
      response.on('error', reject)
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }))
    })
    sent.end(body === undefined ? undefined : JSON.stringify(body))
  })
}
