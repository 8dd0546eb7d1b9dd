// Selects the systems of a comparison, and keeps their clusters running side by side.
import type { Settings } from '../settings.ts'
import { etcd } from './etcd.ts'
import { holdfastOf } from './holdfast.ts'
import { installMissing } from './packages.ts'
import type { Contender, ReplicatedSystem, System } from './system.ts'
import { zooKeeper } from './zookeeper.ts'

/** Returns the selected builds of Holdfast, ZooKeeper and etcd, as far as they are installed. */
export function replicatedContenders({
  builds,
  isWanted,
}: Pick<Settings, 'builds' | 'isWanted'>): readonly Contender<ReplicatedSystem>[] {
  return installMissing([...builds.map(holdfastOf), zooKeeper, etcd].filter(({ name }) => isWanted(name)))
}

export class Running<Cluster extends System> implements AsyncDisposable {
  readonly systems = new Map<Contender<Cluster>, Cluster>()

  /** If a cluster fails to start, the exit handlers stop the others. */
  static async start<Cluster extends System>(contenders: Iterable<Contender<Cluster>>): Promise<Running<Cluster>> {
    const running = new Running<Cluster>()
    for (const contender of contenders) running.systems.set(contender, await contender.start())
    return running
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const system of this.systems.values()) await system[Symbol.asyncDispose]()
  }
}
