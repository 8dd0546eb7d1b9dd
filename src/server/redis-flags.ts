// The flags of the Redis and Sentinel ports, and how they are read.
import { isWildcard } from '../base/address.ts'
import type { Address } from '../base/address.ts'

export const redisOptions = [
  {
    flag: 'redis',
    variable: 'HOLDFAST_REDIS',
    value: 'host:port',
    meaning: 'listen address for Redis lock libraries; the port uses the TLS settings and access keys of `--http`',
    byDefault: 'off',
  },
  {
    flag: 'sentinel',
    variable: 'HOLDFAST_SENTINEL',
    value: 'host:port',
    meaning: 'listen address for Redis Sentinel clients, which ask it for the address of the leader; needs `--redis`',
    byDefault: 'off',
  },
  ...['redis', 'sentinel'].map((port) => ({
    flag: `${port}-advertise`,
    variable: `HOLDFAST_${port.toUpperCase()}_ADVERTISE`,
    value: 'host:port',
    meaning: `address at which clients reach \`--${port}\`, as Sentinel reports it`,
    byDefault: 'the listen address; a wildcard host or the host of `--http` is replaced by the host of `--http-url`',
  })),
  {
    flag: 'redis-require-ttl',
    variable: 'HOLDFAST_REDIS_REQUIRE_TTL',
    value: null,
    meaning: 'reject Redis keys without a TTL, which would stay locked after their holder has crashed',
    byDefault: 'false',
  },
] as const

export interface RedisPort {
  readonly listen: Address
  readonly advertised: Address
}

export interface RedisPorts {
  readonly redis: RedisPort
  readonly sentinel: RedisPort | null
}

interface RedisFlagsDeps {
  /** Parses a flag. Null if it is not set. */
  address(flag: string): Address | null
  readonly http: Address
  readonly httpUrl: string
  error(message: string): Error
}

/** Null if the ports are off. */
export function readRedisPorts(deps: RedisFlagsDeps): RedisPorts | null {
  const redis = readPort('redis', deps)
  const sentinel = readPort('sentinel', deps)
  if (redis === null && sentinel !== null) throw deps.error('--sentinel needs --redis, whose address it reports')
  return redis && { redis, sentinel }
}

/** The certificate names the host of `--http-url`, so clients should use that host for every port. */
function readPort(flag: string, deps: RedisFlagsDeps): RedisPort | null {
  const listen = deps.address(flag)
  const advertised = deps.address(`${flag}-advertise`)
  if (advertised !== null && isWildcard(advertised))
    throw deps.error(`--${flag}-advertise: clients cannot connect to the wildcard address ${advertised.host}`)
  if (listen === null) return null
  const urlHost = new URL(deps.httpUrl).hostname.replaceAll(/[[\]]/g, '')
  const host = isWildcard(listen) || listen.host === deps.http.host ? urlHost : listen.host
  return { listen, advertised: advertised ?? { host, port: listen.port } }
}
