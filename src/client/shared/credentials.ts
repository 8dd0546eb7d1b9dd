// The client's access key and trusted CA certificates. Both may come from files that are rotated while the process
// runs, as Kubernetes does with tokens, so each thread rereads them itself. No error message contains a key.
import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import { monotonicMs } from '../../base/real-timers.ts'
import { parseEndpoint } from './endpoint-list.ts'
import { invalid } from './errors.ts'
import { resolveHeaders } from './extra-headers.ts'
import type { ExtraHeaders } from './extra-headers.ts'
import type { ClientOptions } from './types.ts'

const rereadMs = 1000

export type CredentialOptions = Pick<ClientOptions, 'endpoints' | 'key' | 'keyFile' | 'caFile' | 'headers'>

/** The initial value, and the file from which it can be reloaded. */
interface Source {
  readonly text: string
  readonly file: string | null
}

/** The credentials as plain data, which can be passed to the renewal thread. */
export interface CredentialSources {
  /** The configured endpoints, as origins. */
  readonly endpoints: readonly string[]
  readonly key: Source | null
  readonly authorities: Source | null
  /** Absent if there are none. */
  readonly headers?: ExtraHeaders
}

export const noCredentials: CredentialSources = { endpoints: [], key: null, authorities: null }

/** Takes the credentials from the options, or else from environment variables. Throws `invalid_option`. */
export function resolveCredentials(options: CredentialOptions, variables = process.env): CredentialSources {
  const given = (name: string, value: unknown): Setting | null => (value === undefined ? null : { name, value })
  // Treat an empty variable as unset, because Docker Compose passes unset variables as empty strings.
  const variable = (name: string): Setting | null => given(name, variables[name]?.trim() || undefined)
  const [key, keyFile] =
    options.key === undefined && options.keyFile === undefined
      ? [variable('HOLDFAST_KEY'), variable('HOLDFAST_KEY_FILE')]
      : [given('key', options.key), given('keyFile', options.keyFile)]
  if (key !== null && keyFile !== null) throw invalid(key.name, `cannot be given together with ${keyFile.name}`)
  const caFile = given('caFile', options.caFile) ?? variable('HOLDFAST_CA_FILE')
  const headers = resolveHeaders(options.headers, variables)
  if ('authorization' in headers && (key ?? keyFile) !== null)
    throw invalid('headers', 'the client sets Authorization itself, because it has a key')
  return {
    endpoints: options.endpoints.map(parseEndpoint),
    key: key === null ? keyFile && sourceIn(keyFile, keys) : sourceOfKey(key),
    authorities: caFile && sourceIn(caFile, certificates),
    ...(Object.keys(headers).length > 0 && { headers }),
  }
}

export function hasKeyFile({ key }: Pick<CredentialSources, 'key'>): boolean {
  return key !== null && key.file !== null
}

export class Credentials {
  readonly #endpoints: readonly string[]
  readonly #key: ReloadingText | null
  readonly #caCertificates: ReloadingText | null
  readonly #headers: ExtraHeaders | undefined
  /** Whether the key comes from a file and may therefore change. */
  readonly hasKeyFile: boolean

  constructor({ endpoints, key, authorities, headers }: CredentialSources = noCredentials) {
    this.#headers = headers
    this.#endpoints = endpoints
    this.#key = key && new ReloadingText(key, keys)
    this.#caCertificates = authorities && new ReloadingText(authorities, certificates)
    this.hasKeyFile = hasKeyFile({ key })
  }

  /** Returns the key, or null if there is none. The key file is reread if the last read is older than `ageMaxMs`. */
  key(ageMaxMs = rereadMs): string | null {
    return this.#key?.read(ageMaxMs) ?? null
  }

  extraHeaders(): ExtraHeaders | undefined {
    return this.#headers
  }

  get #hasSecret(): boolean {
    return this.#key !== null || this.#headers !== undefined
  }

  /**
   * The key and the extra headers go only to configured endpoints and TLS addresses, because any response can name an
   * address as the leader.
   */
  maySendTo(endpoint: string): boolean {
    return !this.#hasSecret || endpoint.startsWith('https:') || this.#endpoints.includes(endpoint)
  }

  /**
   * The TLS options for a new connection. With a secret, certificates are verified even if the process has disabled that.
   */
  tlsOptions(): Pick<ConnectionOptions, 'ca' | 'allowPartialTrustChain' | 'rejectUnauthorized'> {
    // OpenSSL reads only certificates that start a line, which they do not after `cat` of a file without a final newline.
    const ca = this.#caCertificates?.read(0).replaceAll('-----BEGIN', '\n-----BEGIN')
    return {
      // An intermediate CA in the file is trusted without its root, as it is by the nodes.
      ...(ca !== undefined && { ca, allowPartialTrustChain: true }),
      ...(this.#hasSecret && { rejectUnauthorized: true }),
    }
  }
}

interface Setting {
  readonly name: string
  readonly value: unknown
}

interface Content {
  readonly what: string
  readonly form: RegExp
}

const keys: Content = {
  what: 'one access key (hf_..) or one JWT',
  form: /^(?:hf_\w+|[\w-]+\.[\w-]+\.[\w-]+)$/,
}
const certificates: Content = { what: 'certificates in PEM', form: /-----END (?:TRUSTED )?CERTIFICATE-----/ }

/** A value that is reloaded from its file. While the file is missing or invalid, the last valid value is kept. */
class ReloadingText {
  readonly #file: string | null
  readonly #content: Content
  #text: string
  #readAt = -Infinity

  constructor({ text, file }: Source, content: Content) {
    this.#text = text
    this.#file = file
    this.#content = content
  }

  read(ageMaxMs: number): string {
    if (this.#file === null || monotonicMs() - this.#readAt < ageMaxMs) return this.#text
    this.#readAt = monotonicMs()
    const found = textIn(this.#file, this.#content)
    if (typeof found === 'string') this.#text = found
    return this.#text
  }
}

function sourceOfKey({ name, value }: Setting): Source {
  const text = typeof value === 'string' ? value.trim() : ''
  if (!keys.form.test(text)) throw invalid(name, `must be ${keys.what}, and nothing else`)
  return { text, file: null }
}

function sourceIn({ name, value }: Setting, content: Content): Source {
  if (typeof value !== 'string' || /hf_\w{40}|eyJ[\w-]+\.eyJ|-----BEGIN/.test(value))
    throw invalid(name, 'must be the name of a file, not its content')
  // Resolve the path now, because the process may change its working directory.
  const file = resolve(value)
  const text = textIn(file, content)
  if (typeof text !== 'string') throw invalid(name, `${value} ${text.why}`)
  // Do not reload a pipe, such as `<(command)`, which can be read only once.
  return { text, file: statSync(file, { throwIfNoEntry: false })?.isFile() === false ? null : file }
}

function textIn(file: string, { what, form }: Content): string | { readonly why: string } {
  try {
    const bytes = readFileSync(file)
    // PowerShell writes UTF-16. `trim` also removes the byte order mark.
    const text = bytes.toString(bytes[0] === 0xff ? 'utf16le' : 'utf8').trim()
    return form.test(text) ? text : { why: `must contain ${what}` }
  } catch (error) {
    return { why: `cannot be read (${error instanceof Error && 'code' in error ? String(error.code) : String(error)})` }
  }
}
