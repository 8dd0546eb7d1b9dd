// The client's access key, extra headers, trusted CAs and client certificate. All may come from files that are rotated
// while the process runs, as Kubernetes does with tokens, so each thread rereads them itself. No message contains a secret.
import type { ConnectionOptions } from 'node:tls'
import { monotonicMs } from '../../base/real-timers.ts'
import { switchOf } from '../../base/switches.ts'
import { parseEndpoint } from './endpoint-list.ts'
import { invalid } from '../types/errors.ts'
import { checkHeadersOption, parseHeaderText } from './extra-headers.ts'
import type { ExtraHeaders } from './extra-headers.ts'
import { parseCertificates, parseClientCertificate } from './pem.ts'
import type { ClientCertificate } from './pem.ts'
import { Reloader } from './reloader.ts'
import type { Reloadable } from './reloader.ts'
import { fileSource, inlineSource, invalidSource, Reloading } from './credential-files.ts'
import type { ReloadListener, Sources } from './credential-files.ts'
import { warn } from '../runtime/report.ts'
import type { ClientOptions } from '../types/locks.ts'

const rereadMs = 1000

export type CredentialOptions = Pick<
  ClientOptions,
  'endpoints' | 'key' | 'keyFile' | 'caFile' | 'clientCertFile' | 'clientKeyFile' | 'headers'
>

/** The credentials as plain data, which can be passed to the renewal thread. */
export interface CredentialSources {
  /** The configured endpoints. */
  readonly endpoints: readonly string[]
  readonly key: Sources | null
  readonly authorities: Sources | null
  readonly clientCertificate: Sources | null
  readonly headersFile: Sources | null
  /** The headers that never change. They override those of the file. */
  readonly headers: ExtraHeaders
  /** Describes the variables that are ignored. */
  readonly warning?: string
}

const noCredentials: CredentialSources = {
  endpoints: [],
  key: null,
  authorities: null,
  clientCertificate: null,
  headersFile: null,
  headers: {},
}

type Variables = Readonly<Record<string, string | undefined>>

interface Setting {
  readonly name: string
  readonly value: unknown
}

/** Takes the credentials from the options, or else from environment variables. Throws `invalid_option`. */
export function resolveCredentials(options: CredentialOptions, variables: Variables = process.env): CredentialSources {
  const caFile = given('caFile', options.caFile) ?? variable(variables, 'HOLDFAST_CA_FILE')
  const endpoints = options.endpoints.map(parseEndpoint)
  return {
    endpoints,
    key: keySources(options, variables),
    authorities: caFile && [fileSource(caFile.name, caFile.value)],
    ...clientCertificateSources({ ...options, endpoints }, variables),
    ...headerSources(options, variables),
  }
}

/** Whether the key comes from a file: the key file, or without a key, the `Authorization` line of the headers file. */
export function hasKeyFile({ key, headersFile, headers }: CredentialSources): boolean {
  const source = key ?? ('authorization' in headers ? null : headersFile)
  return source !== null && source[0].file !== null
}

export class Credentials {
  readonly #endpoints: readonly string[]
  readonly #key: Reloading<string> | null
  readonly #authorities: Reloading<string> | null
  readonly #clientCertificate: Reloading<ClientCertificate> | null
  readonly #fixedHeaders: ExtraHeaders
  readonly #headers: Reloading<ExtraHeaders> | null
  readonly #hasSecret: boolean
  readonly #reloader = new Reloader()
  readonly #perRequest: readonly Reloadable[]
  readonly #perConnection: readonly Reloadable[]
  /** Whether `identity` may come from a file, and may therefore change. */
  readonly hasKeyFile: boolean
  readonly hasTlsFiles: boolean

  /** Throws `invalid_option` if a text is invalid. */
  constructor(sources = noCredentials, listener: ReloadListener = { warn }) {
    const { endpoints, key, authorities, clientCertificate, headersFile, headers, warning } = sources
    if (warning !== undefined) listener.warn(warning)
    this.#endpoints = endpoints
    this.#key = key && new Reloading(key, parseKey, listener)
    this.#authorities = authorities && new Reloading(authorities, parseCertificates, listener)
    this.#clientCertificate = clientCertificate && new Reloading(clientCertificate, parseClientCertificate, listener)
    this.#checkAuthorization('headers', headers)
    this.#fixedHeaders = headers
    this.#headers = headersFile && new Reloading(headersFile, this.#parseHeadersFile.bind(this), listener)
    this.#perRequest = [this.#key, this.#headers].filter((value) => value !== null)
    this.#perConnection = [this.#authorities, this.#clientCertificate].filter((value) => value !== null)
    this.#hasSecret = key !== null || headersFile !== null || Object.keys(headers).length > 0
    this.hasKeyFile = hasKeyFile(sources)
    this.hasTlsFiles = authorities !== null || clientCertificate !== null
  }

  /** The last good values, with which another thread can start even while a file is missing. */
  sources(): CredentialSources {
    return {
      endpoints: this.#endpoints,
      key: this.#key?.sources() ?? null,
      authorities: this.#authorities?.sources() ?? null,
      clientCertificate: this.#clientCertificate?.sources() ?? null,
      headersFile: this.#headers?.sources() ?? null,
      headers: this.#fixedHeaders,
    }
  }

  /** Rereads all files, unless a read has begun since the given time. Resolves to false if that takes too long. */
  reload(sinceMs?: number): Promise<boolean> {
    const ageMaxMs = sinceMs === undefined ? 0 : monotonicMs() - sinceMs
    return new Promise((resolve) =>
      this.#reloader.whenCurrent([...this.#perRequest, ...this.#perConnection], ageMaxMs, resolve),
    )
  }

  /** Only for the testing kit, whose virtual time cannot wait for a file. */
  rereadKeySync(): string | null {
    this.#key?.reloadSync()
    return this.key()
  }

  /** Calls `proceed` when the key and the extra headers are current, or their files take too long to read. */
  beforeRequest(proceed: () => void): void {
    if (this.#perRequest.length === 0) proceed()
    else this.#reloader.whenCurrent(this.#perRequest, rereadMs, proceed)
  }

  /** The same for `tlsOptions`. */
  beforeConnection(proceed: () => void): void {
    this.#reloader.whenCurrent(this.#perConnection, 0, proceed)
  }

  key(): string | null {
    return this.#key?.value ?? null
  }

  extraHeaders(): ExtraHeaders {
    return this.#headers?.value ?? this.#fixedHeaders
  }

  /** What identifies the client to a node: its key, or else an extra `Authorization` header. */
  identity(): string | null {
    return this.key() ?? this.extraHeaders()['authorization'] ?? null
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
  tlsOptions(): Pick<ConnectionOptions, 'ca' | 'allowPartialTrustChain' | 'cert' | 'key' | 'rejectUnauthorized'> {
    const ca = this.#authorities?.value
    return {
      // An intermediate CA in the file is trusted without its root, as it is by the nodes.
      ...(ca !== undefined && { ca, allowPartialTrustChain: true }),
      ...this.#clientCertificate?.value,
      ...(this.#hasSecret && { rejectUnauthorized: true }),
    }
  }

  #parseHeadersFile([source]: Sources): ExtraHeaders {
    const headers = parseHeaderText(source.setting, source.text)
    if (Object.keys(headers).length === 0) throw invalidSource(source, 'contains no header')
    this.#checkAuthorization(source.setting, headers)
    return { ...headers, ...this.#fixedHeaders }
  }

  #checkAuthorization(setting: string, headers: ExtraHeaders): void {
    if (this.#key !== null && 'authorization' in headers)
      throw invalid(setting, 'the client sets Authorization itself, because it has a key')
  }
}

function given(name: string, value: unknown): Setting | null {
  return value === undefined ? null : { name, value }
}

/** Treats an empty variable as unset, because Docker Compose passes unset variables as empty strings. */
function variable(variables: Variables, name: string): Setting | null {
  return given(name, variables[name]?.trim() || undefined)
}

const keyDescription = 'one access key (hf_..) or one JWT'
const keyForm = /^(?:hf_\w+|[\w-]+\.[\w-]+\.[\w-]+)$/
const cutOffKey = /^hf_[0-9a-f]{1,12}(?:_[0-9a-f]{0,63})?$/

function keySources(options: CredentialOptions, variables: Variables): Sources | null {
  const [key, file] =
    options.key === undefined && options.keyFile === undefined
      ? [variable(variables, 'HOLDFAST_KEY'), variable(variables, 'HOLDFAST_KEY_FILE')]
      : [given('key', options.key), given('keyFile', options.keyFile)]
  if (key === null) return file && [fileSource(file.name, file.value)]
  if (file !== null) throw invalid(key.name, `cannot be given together with ${file.name}`)
  if (typeof key.value !== 'string' || !keyForm.test(key.value.trim()))
    throw invalid(key.name, `must be ${keyDescription}, and nothing else`)
  return [inlineSource(key.name, key.value)]
}

function parseKey([source]: Sources): string {
  const key = source.text.trim()
  if (!keyForm.test(key)) throw invalidSource(source, `must contain ${keyDescription}`)
  if (cutOffKey.test(key)) throw invalidSource(source, 'ends in the middle of a key')
  return key
}

const missingOptIn =
  'HOLDFAST_CLIENT_CERT_FILE and HOLDFAST_CLIENT_KEY_FILE are ignored: ' +
  'set HOLDFAST_PRESENT_CLIENT_CERT to true to use them, or to false to silence this warning'

function clientCertificateSources(
  options: CredentialOptions,
  variables: Variables,
): Pick<CredentialSources, 'clientCertificate' | 'warning'> {
  const hasOption = options.clientCertFile !== undefined || options.clientKeyFile !== undefined
  const [certificate, key] = hasOption
    ? [given('clientCertFile', options.clientCertFile), given('clientKeyFile', options.clientKeyFile)]
    : [variable(variables, 'HOLDFAST_CLIENT_CERT_FILE'), variable(variables, 'HOLDFAST_CLIENT_KEY_FILE')]
  // The variables need an opt-in, because they may be meant for another program.
  const optIn = switchOf(variables['HOLDFAST_PRESENT_CLIENT_CERT'])
  if (!hasOption && optIn !== true) {
    const shouldWarn = (certificate !== null || key !== null) && optIn === null
    return { clientCertificate: null, ...(shouldWarn && { warning: missingOptIn }) }
  }
  const withoutEffect = ({ name }: Setting, reason: string): { clientCertificate: null; warning: string } => {
    const problem = invalid(name, `has no effect, because ${reason}`)
    if (hasOption) throw problem
    return { clientCertificate: null, warning: problem.message }
  }
  if (certificate === null) {
    if (key === null) return { clientCertificate: null }
    return withoutEffect(key, 'clientCertFile (HOLDFAST_CLIENT_CERT_FILE) is not set')
  }
  if (!options.endpoints.some((endpoint) => endpoint.startsWith('https:')))
    return withoutEffect(certificate, 'no endpoint starts with https://')
  const source = fileSource(certificate.name, certificate.value)
  if (key === null) return { clientCertificate: [source] }
  // The path may be a misplaced key in base64.
  return { clientCertificate: [source, fileSource(key.name, key.value, { isPathSecret: true })] }
}

function headerSources(
  options: CredentialOptions,
  variables: Variables,
): Pick<CredentialSources, 'headers' | 'headersFile'> {
  if (options.headers !== undefined) return { headers: checkHeadersOption(options.headers), headersFile: null }
  const lines = variables['HOLDFAST_HEADERS']?.trim() ?? ''
  const file = variable(variables, 'HOLDFAST_HEADERS_FILE')
  if (file === null) return { headers: parseHeaderText('HOLDFAST_HEADERS', lines), headersFile: null }
  if (lines !== '') throw invalid('HOLDFAST_HEADERS', `cannot be given together with ${file.name}`)
  // The path may be a misplaced header.
  return { headers: {}, headersFile: [fileSource(file.name, file.value, { isPathSecret: true })] }
}
