// Starts the clusters that the fleets call. A build of Holdfast has one cluster in plaintext, and one with TLS and keys.
import { startAccessCluster } from '../access-cluster.ts'
import type { Access } from '../access-cluster.ts'
import { replicatedContenders } from '../peers/contenders.ts'
import type { BuiltLibrary } from '../peers/driver-process.ts'

/** A library, and the kind of cluster that it calls. */
export interface Subject extends BuiltLibrary {
  readonly access: Access
}

export interface Cluster extends AsyncDisposable {
  readonly pids: readonly number[]
  /** All servers, in the form that the drivers take. */
  readonly endpoints: readonly string[]
  /** The environment of a client. */
  readonly variables: Readonly<Record<string, string>>
}

export function isPeer({ system, build }: BuiltLibrary): boolean {
  return system !== build.name
}

/** The subjects that share a cluster have the same name here. */
export function clusterNameOf({ system, access }: Subject): string {
  return `${system}, ${access}`
}

/** Returns null if the system is not installed. */
export async function startCluster(subject: Subject): Promise<Cluster | null> {
  if (!isPeer(subject)) return startAccessCluster(subject.access, subject.build)
  const [contender] = replicatedContenders({ builds: [], isWanted: (name) => name === subject.system })
  if (contender === undefined) return null
  const system = await contender.start()
  return {
    pids: system.pids,
    endpoints: system.addresses.map(({ host, port }) => `${host}:${port}`),
    variables: {},
    [Symbol.asyncDispose]: async () => system[Symbol.asyncDispose](),
  }
}
