// Decides whether a node may open its ports. A port beyond loopback needs TLS and access control, unless the operator
// has chosen otherwise. The decision uses the resolved listen addresses, because a host name does not show where it leads.
import type { Address } from '../base/address.ts'
import { resolveListenAddress } from '../base/dns-lookup.ts'
import { ConfigError } from './config.ts'
import type { Config } from './config.ts'
import { isLoopback } from './loopback.ts'

/** The IP addresses on which a node listens. Null for a port that is off. */
export interface ListenAddresses {
  readonly peer: Address
  readonly http: Address
  readonly redis: Address | null
  readonly sentinel: Address | null
}

interface MissingProtection {
  /** What any host on the network can do without it. */
  readonly threat: string
  readonly remedy: string
  /** False if a flag has turned the protection off, as during a migration. */
  readonly isOmitted: boolean
}

export async function resolveListenAddresses({ peerListen, http, redis }: Config): Promise<ListenAddresses> {
  return {
    peer: await resolveListenAddress(peerListen),
    http: await resolveListenAddress(http),
    redis: redis && (await resolveListenAddress(redis.redis.listen)),
    sentinel: redis?.sentinel ? await resolveListenAddress(redis.sentinel.listen) : null,
  }
}

/**
 * Throws a ConfigError if a port beyond loopback lacks a protection by omission. Returns a warning if a flag has turned
 * one off, and otherwise null.
 */
export function checkExposure(config: Config, addresses: ListenAddresses): string | null {
  if (config.trustsNetwork) return null
  const missing = missingProtections(config, addresses)
  const omitted = missing.filter(({ isOmitted }) => isOmitted)
  if (omitted.length > 0)
    throw new ConfigError(
      `this node would listen on a non-loopback address, where any host on the network could ${describe(omitted)}. ` +
        'If only trusted hosts can reach its ports, set HOLDFAST_TRUSTED_NETWORK=true (or --trusted-network). ' +
        'See docs/operations/security.md',
    )
  if (missing.length === 0) return null
  return `this node listens on a non-loopback address, and any host on the network can ${describe(missing)}. See docs/operations/security.md`
}

/**
 * Whether the HTTP port rejects foreign host names. By default it does where its address is its only protection. Beyond
 * loopback, clients use names that the node cannot know.
 */
export function checksHost(config: Config, { http }: ListenAddresses): boolean {
  return config.checksHost ?? (isLoopback(http) && config.access?.mode !== 'require')
}

function missingProtections(config: Config, addresses: ListenAddresses): readonly MissingProtection[] {
  const { id, httpTls, peerTls, access, failsClosed } = config
  const { peer, http, redis, sentinel } = addresses
  const exposesClientPort = [http, redis, sentinel].some((address) => address !== null && !isLoopback(address))
  const missing: MissingProtection[] = []
  if (!isLoopback(peer) && peerTls?.isRequired !== true) {
    const isOmitted = peerTls === null
    const setup = `\`holdfast tls ca\`, \`holdfast tls cert ${id}\`, then --peer-cert, --peer-key and --peer-ca`
    missing.push({ threat: 'impersonate a member', remedy: isOmitted ? setup : '--peer-tls require', isOmitted })
  }
  if (exposesClientPort && httpTls?.isRequired !== true) {
    const isOmitted = httpTls === null
    const setup = `\`holdfast tls cert ${id} --host HOST\`, then --http-cert and --http-key`
    const remedy = isOmitted ? setup : '--http-tls require'
    missing.push({ threat: 'read and modify client traffic', remedy, isOmitted })
  }
  if (exposesClientPort && access?.mode !== 'require') {
    const remedy = access === null ? '`holdfast key add NAME`, then --access-file' : '--access require'
    missing.push({ threat: 'release any lock', remedy, isOmitted: access === null && failsClosed })
  }
  return missing
}

function describe(missing: readonly MissingProtection[]): string {
  return missing.map(({ threat, remedy }) => `${threat} (fix: ${remedy})`).join('; ')
}
