// Parses node addresses from the `endpoints` option, HOLDFAST_ENDPOINTS and `--endpoints`. The parsers return each
// as `new URL(..).origin` followed by its path prefix, if any, and throw an `invalid_option` that names the cause.
import { checkDefaultScheme } from './default-scheme.ts'
import type { SecuritySettings } from './default-scheme.ts'
import { invalid, mustBe } from '../types/errors.ts'

const example = 'http://10.0.0.1:7100'

/**
 * Parses a list that is separated by commas, semicolons or white space. An entry without a scheme gets `https://` if the
 * client has a CA file, and otherwise the scheme of the other entries, or `http://`. A client with a secret accepts that
 * implied `http://` only on loopback.
 */
export function parseEndpointList(text: string, security: SecuritySettings): readonly string[] {
  // A password may contain a separator, so this is checked before any part of the list is quoted in a message.
  checkNoPassword(text)
  const entries = text.split(/[\s,;]+/).filter((entry) => entry !== '')
  if (entries.length === 0) throw invalid('endpoints', `the list has no address; write one like ${example}`)
  const schemes = new Set(entries.flatMap((entry) => /^https?:\/\//i.exec(entry)?.[0].toLowerCase() ?? []))
  const [scheme = 'http://'] = security.hasCaFile ? ['https://'] : schemes
  for (const entry of entries) checkSpelling(entry)
  const endpoints = entries.map((entry) => {
    if (entry.includes('://')) return parseEndpoint(entry)
    if (schemes.size > 1 && !security.hasCaFile)
      throw malformed(entry, 'needs a scheme, because the list has both http:// and https://')
    if (!hasPort(entry) && entries.some(hasPort)) throw malformed(entry, 'has no port; give every address its own port')
    if (!hasPort(entry) && /\/./.test(entry)) throw malformed(entry, 'must start with http:// or https://')
    const endpoint = normalize(`${scheme}${entry}`, entry)
    checkDefaultScheme(security, { entry, endpoint })
    return endpoint
  })
  return [...new Set(endpoints)]
}

/** Parses the `endpoints` option, in which every entry needs its scheme. */
export function parseEndpointArray(endpoints: unknown): readonly string[] {
  if (!Array.isArray(endpoints) || endpoints.length === 0)
    throw invalid('endpoints', `must be an array of at least one address, such as ['${example}']`)
  return [...new Set(endpoints.map((endpoint: unknown) => parseEndpoint(endpoint)))]
}

export function parseEndpoint(endpoint: unknown): string {
  if (typeof endpoint !== 'string') throw mustBe('endpoints', 'an array of strings', endpoint)
  const entry = endpoint.trim()
  checkNoPassword(entry)
  if (/[\s,;]/.test(entry)) throw malformed(entry, 'contains a separator; put each address into an element of its own')
  checkSpelling(entry)
  if (!/^https?:\/\//i.test(entry)) throw malformed(entry, 'must start with http:// or https://')
  return normalize(entry, entry)
}

/** The origin of a URL; null if it is not HTTP, or has more than an origin. Never throws. */
export function originOf(text: string): string | null {
  if (!URL.canParse(text)) return null
  const { protocol, username, password, pathname, search, hash, hostname, origin } = new URL(text)
  if (protocol !== 'http:' && protocol !== 'https:') return null
  return hostname === '' || `${username}${password}${search}${hash}` !== '' || pathname !== '/' ? null : origin
}

/** The path prefix of a parsed endpoint, such as `/locks`; empty if it has none. */
export function prefixOf(endpoint: string): string {
  return endpoint.replace(/^https?:\/\/[^/]*/, '').replace(/\/$/, '')
}

/** A path prefix shows that the client is behind a gateway, which it must not leave for an advertised address. */
export function isBehindGateway(endpoints: readonly string[]): boolean {
  return endpoints.some((endpoint) => prefixOf(endpoint) !== '')
}

/** Typing mistakes that the URL parser would accept as a host name, or reject without an explanation. */
const misspellings: readonly (readonly [RegExp, string])[] = [
  [/["'`\u2018-\u201f]/, 'contains a quotation mark; write the addresses without quotes or brackets'],
  [/^[^/]*=/, 'has a name before the address; leave out "name=", and use the HTTP port of the node'],
  [/^-/, 'starts with a dash; the address may be missing'],
  [/^(?:\w+:\/\/)?(?::\d*|\d+)\/?$/, `has no host; write an address like ${example}`],
  [/^https?(?!:\/\/|:\d)[:/]/i, 'has a malformed scheme; write http:// or https://'],
  [/^(?:\w+:\/\/)?[\da-f]*(?::[\da-f]*){2,}$/i, 'has too many colons; write an IPv6 address like [::1]:7100'],
]

function checkSpelling(entry: string): void {
  for (const [pattern, why] of misspellings) if (pattern.test(entry)) throw malformed(entry, why)
}

function checkNoPassword(text: string): void {
  if (text.includes('@'))
    throw invalid('endpoints', 'an address cannot have a user name or password; pass a key in HOLDFAST_KEY')
}

function normalize(url: string, entry: string): string {
  // The path is not left to the URL parser, which would silently resolve `..` and encode other characters.
  const [, address = url, path = ''] = /^(\w+:\/\/[^/?#]+)(.*)$/.exec(url) ?? []
  return originOf(url) === null ? originOrThrow(address, entry) + prefixOrThrow(path, entry) : originOrThrow(url, entry)
}

function prefixOrThrow(path: string, entry: string): string {
  const prefix = path.replace(/\/$/, '')
  if (/[?#]/.test(prefix)) throw malformed(entry, 'has a query or fragment; write only the scheme, host, port and path')
  if (!/^(?:\/[\w.~%:+-]+)*$/.test(prefix) || /\/\.\.?(?:\/|$)/.test(prefix))
    throw malformed(entry, 'has an invalid path prefix; write one like https://gateway.example/locks')
  if (prefix.endsWith('/v1')) throw malformed(entry, 'ends in the API version, which the client adds; remove /v1')
  return prefix
}

function originOrThrow(url: string, entry: string): string {
  const origin = originOf(url)
  if (origin !== null && /^(?:[\w.-]+|\[.*\])$/.test(new URL(origin).hostname)) return origin
  if (/:\/\/(?:[\w.-]+|\[.*\]):./.test(url))
    throw malformed(entry, 'has an invalid port; it must be a number up to 65535')
  throw malformed(entry, `has no valid host; write an address like ${example}`)
}

function hasPort(entry: string): boolean {
  return /^(?:\w+:\/\/)?[^/]*:\d+(?:\/|$)/.test(entry)
}

function malformed(entry: string, why: string): Error {
  return invalid('endpoints', `${JSON.stringify(entry.length > 80 ? `${entry.slice(0, 80)}..` : entry)} ${why}`)
}
