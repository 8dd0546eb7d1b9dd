// Downloads the documents of a JWT issuer, through the proxy in `HTTPS_PROXY` unless `NO_PROXY` excludes the host. That
// variable is often set for a whole machine, and its proxy may not reach an internal issuer. So a direct connection is
// tried too if the proxy fails or is slow. The issuer's certificate is verified on either route.
import { once } from 'node:events'
import { request as httpRequest } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { BlockList, isIP } from 'node:net'
import type { Socket } from 'node:net'
import { text as readText } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'node:tls'

const timeoutMs = 3000
const proxyHeadStartMs = 750

type Environment = Readonly<Record<string, string | undefined>>

/** Rejects with a message that says what failed on each route. Follows no redirect. */
export async function download(url: string): Promise<string> {
  const proxy = proxyFor(new URL(url), process.env)
  if (proxy === null) return downloadDirectly(url)
  const proxied = downloadThrough(proxy, new URL(url))
  const direct = Promise.race([proxied, sleep(proxyHeadStartMs, null, { ref: false })])
    .catch(() => null)
    .then((text) => text ?? downloadDirectly(url))
  return Promise.any([proxied, direct]).catch(({ errors }: AggregateError) => {
    throw new Error(`through HTTPS_PROXY: ${describeError(errors[0])}; directly: ${describeError(errors[1])}`)
  })
}

/** The proxy for this URL, or null for none. As in curl, the variables in lower case take precedence. */
export function proxyFor(url: URL, environment: Environment): string | null {
  const proxy = (environment['https_proxy'] || environment['HTTPS_PROXY'] || '').trim()
  const exclusions = (environment['no_proxy'] || environment['NO_PROXY'] || '').toLowerCase().split(/[\s,]+/)
  if (url.protocol !== 'https:' || proxy === '' || exclusions.some((entry) => excludes(entry, url))) return null
  return proxy.includes('://') ? proxy : `http://${proxy}`
}

/** An entry is `*`, a range in CIDR notation, or an address or a domain with its subdomains, with an optional port. */
function excludes(entry: string, url: URL): boolean {
  const host = hostOf(url)
  const [, network = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? []
  if (bits === undefined) {
    const domain = entry.replace(/^\*?\./, '')
    const names = [host, url.hostname, `${url.hostname}:${url.port || 443}`]
    return entry === '*' || (domain !== '' && names.some((name) => `.${name}`.endsWith(`.${domain}`)))
  }
  const family = isIP(host)
  if (family === 0 || isIP(network) !== family || Number(bits) > (family === 4 ? 32 : 128)) return false
  const range = new BlockList()
  const type = family === 4 ? 'ipv4' : 'ipv6'
  range.addSubnet(network, Number(bits), type)
  return range.check(host, type)
}

async function downloadDirectly(url: string): Promise<string> {
  const response = await fetch(url, { redirect: 'error', signal: AbortSignal.timeout(timeoutMs) })
  const text = await response.text()
  if (response.status !== 200) throw new Error(`${url} responded with status ${response.status}`)
  return text
}

/** The `fetch` of Node.js 20 cannot use a proxy. */
async function downloadThrough(proxy: string, url: URL): Promise<string> {
  const signal = AbortSignal.timeout(timeoutMs)
  const socket = await openTunnel(proxy, url, signal)
  try {
    const host = hostOf(url)
    const createConnection = () => connect({ socket, host, ...(isIP(host) === 0 && { servername: host }) })
    const headers = { host: url.host, 'user-agent': 'holdfast' }
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      httpsRequest(url, { createConnection, headers, signal }, resolve).on('error', reject).end(),
    )
    const text = await readText(response)
    if (response.statusCode !== 200) throw new Error(`${url.href} responded with status ${response.statusCode}`)
    // A proxy that inspects TLS may respond with a page of its own, which must not prevent the direct connection.
    JSON.parse(text)
    return text
  } finally {
    socket.destroy()
  }
}

/**
 * Reads the credentials as curl does: `%XX` is a byte, and any other character stands for itself. `URL` would take the
 * backslash in `DOMAIN\user` for the end of the host. No error quotes the proxy's URL, which may contain a password.
 */
export function parseProxy(proxy: string): { protocol: string; origin: string; credentials: Buffer | null } {
  const [, scheme = '', user, password = '', rest = ''] =
    /^(https?:\/\/)(?:([^/?#:]*)(?::([^/?#]*))?@)?([^@]*)$/i.exec(proxy) ?? []
  if (!URL.canParse(scheme + rest))
    throw new Error('it is not an http or https URL, or its credentials contain /, ? or # without percent-encoding')
  const { protocol, origin } = new URL(scheme + rest)
  if (user === undefined || user + password === '') return { protocol, origin, credentials: null }
  const parts = `${user}:${password}`.split(/%([\da-f]{2})/i)
  const credentials = Buffer.concat(parts.map((part, at) => Buffer.from(part, at % 2 === 0 ? 'utf8' : 'hex')))
  return { protocol, origin, credentials }
}

async function openTunnel(proxy: string, url: URL, signal: AbortSignal): Promise<Socket> {
  const { protocol, origin, credentials } = parseProxy(proxy)
  const path = `${url.hostname}:${url.port || 443}`
  const headers = {
    host: path,
    ...(credentials && { 'proxy-authorization': `Basic ${credentials.toString('base64')}` }),
  }
  // Without `servername`, the certificate of the proxy would be compared with the Host header.
  const proxyHost = hostOf(new URL(origin))
  const options = {
    method: 'CONNECT',
    path,
    headers,
    signal,
    agent: false,
    servername: isIP(proxyHost) === 0 ? proxyHost : '',
  }
  const request = (protocol === 'https:' ? httpsRequest : httpRequest)(origin, options).end()
  const [{ statusCode }, socket] = (await once(request, 'connect')) as [IncomingMessage, Socket]
  if (statusCode === 200) return socket
  socket.destroy()
  throw new Error(`the proxy responded with status ${statusCode}`)
}

/** Without the brackets of an IPv6 address. */
function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '')
}

export function describeError(error: unknown): string {
  // The message of a JSON syntax error quotes the input, which may be a private key.
  if (error instanceof SyntaxError) return 'they are not JSON'
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message
}
