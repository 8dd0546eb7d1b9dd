// Downloads the documents of a JWT issuer, through the proxy in `HTTPS_PROXY` unless `NO_PROXY` excludes the host. The
// issuer's certificate is verified on either route.
import type { buildConnector } from 'undici'

const timeoutMs = 3000

/** Follows no redirect. If there is a proxy, the error names it, without its credentials. */
export async function download(url: string): Promise<string> {
  // As in curl, the variable in lower case takes precedence.
  const variable = (process.env['https_proxy'] || process.env['HTTPS_PROXY'] || '').trim()
  if (variable === '' || new URL(url).protocol !== 'https:') return readJsonText(await fetch(url, fetchOptions()))
  const proxy = parseProxy(variable)
  try {
    return await downloadThrough(proxy, url)
  } catch (error) {
    const advice = `HTTPS_PROXY names the proxy ${proxy.host}, which is used unless NO_PROXY lists ${new URL(url).hostname}`
    throw new Error(`${describeError(error)}; ${advice}`)
  }
}

/** No error quotes the variable, which may contain a password. */
function parseProxy(variable: string): URL {
  const proxy = URL.parse(variable.includes('://') ? variable : `http://${variable}`)
  // After a reserved character in the credentials, their beginning is taken for the host, and the rest for a path.
  if (proxy === null || `${proxy.pathname}${proxy.search}${proxy.hash}` !== '/' || /%(?![\da-f]{2})/i.test(variable))
    throw new Error('HTTPS_PROXY must be an http or https URL, with percent-encoding for % / \\ ? # in its credentials')
  return proxy
}

/**
 * The built-in `fetch` can use a proxy only for the whole process. Loading undici takes about 100 ms, so only nodes with a
 * proxy do it.
 */
async function downloadThrough(proxy: URL, url: string): Promise<string> {
  const undici = await import('undici')
  const dispatcher = new undici.EnvHttpProxyAgent({
    httpsProxy: proxy.href,
    httpProxy: '',
    clientFactory: (origin) => new undici.Pool(origin, { connect: withDefaultServerName(undici.buildConnector({})) }),
  })
  try {
    return await readJsonText(await undici.fetch(url, { dispatcher, ...fetchOptions() }))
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

function fetchOptions(): { redirect: 'error'; signal: AbortSignal } {
  return { redirect: 'error', signal: AbortSignal.timeout(timeoutMs) }
}

async function readJsonText(response: Pick<Response, 'url' | 'status' | 'text'>): Promise<string> {
  const text = await response.text()
  if (response.status !== 200) throw new Error(`${response.url} responded with status ${response.status}`)
  // A proxy that inspects TLS may respond with a page of its own, and then the error must name that proxy.
  JSON.parse(text)
  return text
}

export function describeError(error: unknown): string {
  // The message of a JSON syntax error quotes the input, which may be a private key.
  if (error instanceof SyntaxError) return 'they are not JSON'
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? `${error.message} (${describeError(error.cause)})` : error.message
}
