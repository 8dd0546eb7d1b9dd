// The system under soak: three nodes with TLS, access control and the Redis ports, and the long-lived clients of two
// identities.
import { readFileSync } from 'node:fs'
import { Redis } from 'ioredis'
import { createKey } from '../../src/access/access-keys.ts'
import { LockClient } from '../../src/client/index.ts'
import { call } from '../../test/support/processes/http-client.ts'
import type { HttpResponse } from '../../test/support/processes/http-client.ts'
import { BenchCluster } from '../cluster.ts'
import type { Node } from '../cluster.ts'
import { writeCredentials } from '../credentials.ts'

export interface Deployment extends AsyncDisposable {
  readonly cluster: BenchCluster
  /** May hold the locks below `app/`. */
  readonly app: LockClient
  /** May do everything. */
  readonly operator: LockClient
  /** Has the identity of `app`, and finds the leader through Sentinel. */
  readonly redis: Redis
  /** These two create further clients with the identity of `app`. The caller closes them. */
  readonly connect: () => LockClient
  readonly connectRedis: () => Redis
  /** Sends one request as the operator, on a new connection to a random running node. Throws unless it succeeds. */
  readonly request: (method: 'GET' | 'POST', path: string, body?: object) => Promise<HttpResponse>
}

/**
 * With the defaults, the run history would take days to fill, and expired grants an hour. These limits make both fill
 * during the warm-up at any rate, and make a node that was down for half a minute need a snapshot.
 */
function retentionFlags(rate: number): string[] {
  const limits = {
    'memory-bytes': Math.max(4 * 2 ** 20, rate * 100_000),
    'checkpoint-entries': rate * 40,
    'log-tail-bytes': rate * 4000,
  }
  return Object.entries(limits).flatMap(([flag, value]) => [`--${flag}`, String(Math.ceil(value))])
}

/** `rate` is the number of scenarios per second that the cluster will serve. */
export async function deploy(rate: number): Promise<Deployment> {
  const { key: appKey, ...appHash } = createKey()
  const { key: operatorKey, ...operatorHash } = createKey()
  const { tlsFlags, accessFile, caFile } = await writeCredentials({
    app: { hold: ['app/'], keys: [appHash] },
    operator: { administer: true, keys: [operatorHash] },
  })
  const flags = [...tlsFlags, '--access-file', accessFile, ...retentionFlags(rate)]
  const cluster = await BenchCluster.start(3, { flags, isProbed: true, servesRedis: true, advertisesHttps: true })
  const tls = { ca: readFileSync(caFile, 'utf8') }
  const endpoints = cluster.nodes.map(urlOf)
  const connect = (key = appKey) => new LockClient({ endpoints, caFile, key })

  const connectRedis = () =>
    new Redis({
      name: 'holdfast',
      sentinels: cluster.nodes.map(({ http, sentinelPort = 0 }) => ({ host: http.host, port: sentinelPort })),
      sentinelCommandTimeout: 1000,
      socketTimeout: 2000,
      password: appKey,
      sentinelPassword: appKey,
      tls,
      sentinelTLS: tls,
      enableTLSForSentinelMode: true,
      // ioredis reconnects by itself, and the commands report any error that matters.
    }).on('error', () => {})

  const request: Deployment['request'] = async (method, path, body) => {
    const running = cluster.nodes.filter(({ process }) => !process.killed).map(urlOf)
    const url = `${running[Math.floor(Math.random() * running.length)]}${path}`
    const response = await call(url, { method, body, ...tls, headers: { authorization: `Bearer ${operatorKey}` } })
    if (response.status >= 300) throw new Error(`${method} ${url}: ${response.status} ${response.text}`)
    return response
  }

  const app = connect()
  const operator = connect(operatorKey)
  const redis = connectRedis()
  async function close(): Promise<void> {
    redis.disconnect()
    await Promise.all([app.close(), operator.close()])
    await cluster[Symbol.asyncDispose]()
  }
  return { cluster, app, operator, redis, connect, connectRedis, request, [Symbol.asyncDispose]: close }
}

function urlOf({ http }: Node): string {
  return `https://${http.host}:${http.port}`
}
