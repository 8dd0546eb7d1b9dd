// The rules for an endpoint that was written without a scheme, which keep a secret from being sent in clear text by omission.
import { invalid } from '../types/errors.ts'
import type { ClientOptions } from '../types/locks.ts'

/** The settings of a client that decide the scheme. */
export interface SecuritySettings {
  readonly hasCaFile: boolean
  /** What the client would expose over plain HTTP, as a message names it; null if it has no secret. */
  readonly secret: string | null
}

type Variables = Readonly<Record<string, string | undefined>>

const loopbackHost = /^(?:(?:.+\.)?localhost|127(?:\.\d+){3}|\[::1\])$/

/** Only looks at which settings are given. credentials.ts validates them, and reads their files. */
export function securitySettingsOf(
  options: Partial<ClientOptions>,
  variables: Variables = process.env,
): SecuritySettings {
  const isSet = (name: string): boolean => (variables[name]?.trim() ?? '') !== ''
  const { key, keyFile, caFile, headers } = options
  const hasKey = key !== undefined || keyFile !== undefined || isSet('HOLDFAST_KEY') || isSet('HOLDFAST_KEY_FILE')
  const hasHeaders =
    headers === undefined
      ? isSet('HOLDFAST_HEADERS') || isSet('HOLDFAST_HEADERS_FILE')
      : Object.keys(headers).length > 0
  return {
    hasCaFile: caFile !== undefined || isSet('HOLDFAST_CA_FILE'),
    secret: hasKey ? 'the access key' : hasHeaders ? 'the extra headers' : null,
  }
}

/** Throws `invalid_option` if `endpoint`, which is `entry` with its default scheme, would expose a secret. */
export function checkDefaultScheme(
  { secret }: SecuritySettings,
  { entry, endpoint }: { readonly entry: string; readonly endpoint: string },
): void {
  const { protocol, hostname } = new URL(endpoint)
  if (secret === null || protocol === 'https:' || loopbackHost.test(hostname)) return
  throw invalid(
    'endpoints',
    `the endpoint "${entry}" has no scheme, and ${secret} would be sent in clear text: ` +
      `write https://${entry}, or http://${entry} on a trusted network`,
  )
}
