// Decides whether a download from a JWT issuer uses a proxy: the one in `HTTPS_PROXY`, unless `NO_PROXY` lists the host.
import { isIPv6 } from 'node:net'

export interface ProxyChoice {
  readonly url: URL
  /** Says why the proxy is used, without its credentials. */
  readonly advice: string
}

interface Variable {
  readonly name: string
  readonly value: string
}

/** Returns null for a direct connection. Throws if the host needs a proxy whose URL is invalid. */
export function proxyFor(target: URL, env: NodeJS.ProcessEnv): ProxyChoice | null {
  const proxy = readVariable('HTTPS_PROXY', env)
  const exclusions = readVariable('NO_PROXY', env)
  if (proxy.value === '' || target.protocol !== 'https:') return null
  if (exclusions.value.split(/[,\s]+/).some((entry) => entry !== '' && excludes(entry, target))) return null
  const url = parseProxy(proxy)
  const list = exclusions.name === 'no_proxy' ? 'no_proxy, which overrides NO_PROXY,' : exclusions.name
  return {
    url,
    advice: `${proxy.name} names the proxy ${url.host}, which is used unless ${list} lists ${target.hostname}`,
  }
}

/** As in curl, the variable in lower case takes precedence unless it is empty. */
function readVariable(upperCase: string, env: NodeJS.ProcessEnv): Variable {
  const name = env[upperCase.toLowerCase()]?.trim() ? upperCase.toLowerCase() : upperCase
  return { name, value: env[name]?.trim() ?? '' }
}

/** `example.com` and `.example.com` match that host and its subdomains, and `*.example.com` only the subdomains. */
function excludes(entry: string, target: URL): boolean {
  const withBrackets = isIPv6(entry) ? `[${entry}]` : entry
  const [, pattern = '', port] = /^(.*?)\.?(?::(\d+))?$/.exec(withBrackets.toLowerCase()) ?? []
  if (port !== undefined && Number(port) !== Number(target.port || 443)) return false
  const host = target.hostname.replace(/\.$/, '')
  if (pattern.startsWith('*.')) return host.endsWith(pattern.slice(1))
  const domain = pattern.replace(/^\./, '')
  return pattern === '*' || host === domain || host.endsWith(`.${domain}`)
}

/** No error quotes the value, which may contain a password. */
function parseProxy({ name, value }: Variable): URL {
  const url = URL.parse(value.includes('://') ? value : `http://${value}`)
  const isHttp = url?.protocol === 'http:' || url?.protocol === 'https:'
  // After a reserved character in the credentials, their beginning is taken for the host, and the rest for a path.
  if (isHttp && `${url.pathname}${url.search}${url.hash}` === '/' && !/%(?![\da-f]{2})/i.test(value)) return url
  const rule = 'HTTPS_PROXY must be an http or https URL, with percent-encoding for % / \\ ? # in its credentials'
  throw new Error(name === 'HTTPS_PROXY' ? rule : `${rule}; its value comes from ${name}`)
}
