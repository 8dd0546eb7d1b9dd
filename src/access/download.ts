// Downloads the documents of a JWT issuer, directly or through a proxy. The issuer's certificate is verified on either route.
import { get as getHttp } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { get as getHttps } from 'node:https'
import { buffer } from 'node:stream/consumers'
import { brotliDecompressSync, unzipSync } from 'node:zlib'
import type { buildConnector } from 'undici'
import { proxyFor } from './proxy.ts'

const timeoutMs = 3000

interface Download {
  readonly status: number | undefined
  readonly text: string
}

/** Follows no redirect. If there is a proxy, the error names it, without its credentials. */
export async function download(address: string): Promise<string> {
  const url = new URL(address)
  const proxy = proxyFor(url, process.env)
  if (proxy === null) return jsonTextOf(url, await downloadDirectly(url))
  try {
    return jsonTextOf(url, await downloadThrough(proxy.url, url))
  } catch (error) {
    throw new Error(`${describeError(error)}; ${proxy.advice}`)
  }
}

/** With `NODE_USE_ENV_PROXY`, `fetch` and the global agents would choose a proxy by rules of their own. */
async function downloadDirectly(url: URL): Promise<Download> {
  const get = url.protocol === 'https:' ? getHttps : getHttp
  // Some firewalls reject a request without these headers.
  const options = {
    agent: false,
    headers: { accept: '*/*', 'user-agent': 'holdfast' },
    signal: AbortSignal.timeout(timeoutMs),
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    get(url, options, resolve).on('error', reject),
  )
  const body = decompress(await buffer(response), response.headers['content-encoding'])
  return { status: response.statusCode, text: new TextDecoder().decode(body) }
}

/** An object store sends a document as it was uploaded, even if the request has not asked for its encoding. */
function decompress(body: Buffer, encoding = ''): Buffer {
  if (/^(?:gzip|deflate)$/i.test(encoding)) return unzipSync(body)
  return /^br$/i.test(encoding) ? brotliDecompressSync(body) : body
}

/** Loading undici takes about 100 ms, so only nodes with a proxy do it. */
async function downloadThrough(proxy: URL, url: URL): Promise<Download> {
  const undici = await import('undici')
  const dispatcher = new undici.ProxyAgent({
    uri: proxy.href,
    clientFactory: (origin) => new undici.Pool(origin, { connect: withDefaultServerName(undici.buildConnector({})) }),
  })
  try {
    const response = await undici.fetch(url, { dispatcher, redirect: 'manual', signal: AbortSignal.timeout(timeoutMs) })
    return { status: response.status, text: await response.text() }
  } finally {
    await dispatcher.destroy()
  }
}

/**
 * The proxy agent passes the proxy's host as the TLS server name even if it is an IP address, which Node.js 26 rejects.
 * By default, the connector sends a server name only if the host is not an IP address, and always verifies the certificate.
 */
function withDefaultServerName(connect: buildConnector.connector): buildConnector.connector {
  return ({ servername: _servername, ...options }, callback) => connect(options, callback)
}

function jsonTextOf(url: URL, { status, text }: Download): string {
  if (status !== 200) throw new Error(`${url.origin}${url.pathname} responded with status ${status}`)
  // A proxy that inspects TLS may respond with a page of its own, and then the error must name that proxy.
  JSON.parse(text)
  return text
}

export function describeError(error: unknown): string {
  // The message of a JSON syntax error quotes the input, which may be a private key.
  if (error instanceof SyntaxError) return 'they are not JSON'
  if (!(error instanceof Error)) return String(error)
  // If all addresses of a host fail, only the errors for each address have a message.
  if (error instanceof AggregateError) return error.errors.map(describeError).join(', ')
  return error.cause instanceof Error ? `${error.message} (${describeError(error.cause)})` : error.message
}
