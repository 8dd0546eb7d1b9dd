// Starts three nodes with or without TLS and access keys, and provides the settings that their clients need.
import { createKey } from '../src/access/access-keys.ts'
import { call } from '../test/support/processes/http-client.ts'
import { until } from '../test/support/processes/process-cluster.ts'
import type { Build } from './builds.ts'
import { BenchCluster } from './cluster.ts'
import type { Node } from './cluster.ts'
import { writeCredentials } from './credentials.ts'

/** TLS covers both the client port and the links between the nodes. */
export type Access = 'plaintext' | 'TLS' | 'TLS and keys'

export interface AccessCluster extends AsyncDisposable {
  readonly pids: readonly number[]
  /** The URLs of all nodes. */
  readonly endpoints: readonly string[]
  /** The environment of a client, with all endpoints. */
  readonly variables: Readonly<Record<string, string>>
  leader(): Promise<{ readonly endpoint: string; readonly term: number }>
}

export async function startAccessCluster(access: Access, build: Build): Promise<AccessCluster> {
  const hasTls = access !== 'plaintext'
  const hasKeys = access === 'TLS and keys'
  const { key, ...hashed } = createKey()
  const { tlsFlags, accessFile, caFile } = await writeCredentials({ bench: { hold: ['bench/'], keys: [hashed] } })
  const flags = [...(hasTls ? tlsFlags : []), ...(hasKeys ? ['--access-file', accessFile] : [])]
  const cluster = await BenchCluster.start(3, { build, flags, advertisesHttps: hasTls })
  const endpointOf = ({ http }: Node): string => `${hasTls ? 'https' : 'http'}://${http.host}:${http.port}`
  const findLeader = async () => {
    const url = `http://127.0.0.1:${cluster.nodes[0]?.http.port}/v1/cluster`
    const { body } = await call(url, { method: 'GET', headers: { authorization: `Bearer ${key}` } })
    const leader = cluster.nodes.find(({ id }) => id === body['leader'])
    return leader === undefined ? null : { endpoint: endpointOf(leader), term: Number(body['term']) }
  }
  const endpoints = cluster.nodes.map(endpointOf)
  return {
    endpoints,
    pids: cluster.nodes.flatMap((node) => node.process.pid ?? []),
    variables: {
      HOLDFAST_ENDPOINTS: endpoints.join(),
      ...(hasTls && { HOLDFAST_CA_FILE: caFile }),
      ...(hasKeys && { HOLDFAST_KEY: key }),
    },
    leader: () => until('a leader is known', findLeader),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}
