// Selects the systems of a comparison, and keeps their clusters running side by side.
import type { Network } from '../cluster.ts'
import type { Result } from '../report.ts'
import type { Settings } from '../settings.ts'
import { etcd } from './etcd.ts'
import { holdfastOf } from './holdfast.ts'
import { installLibraries, installMissing } from './packages.ts'
import type { Contender, ReplicatedSystem, System } from './system.ts'
import { zooKeeper } from './zookeeper.ts'

/** Returns the selected builds of Holdfast, ZooKeeper and etcd, as far as they are installed. */
export function replicatedContenders({
  builds,
  isWanted,
}: Pick<Settings, 'builds' | 'isWanted'>): readonly Contender<ReplicatedSystem>[] {
  installLibraries()
  return installMissing([...builds.map(holdfastOf), zooKeeper, etcd].filter(({ name }) => isWanted(name)))
}

/**
 * Samples each item once, and returns the results in the order of the items. A system may still be flushing or
 * compacting when the next one is measured, so every other round runs backward.
 */
export async function inTurn<Item>(
  items: readonly Item[],
  round: number,
  sample: (item: Item) => Promise<Result | null>,
): Promise<readonly Result[]> {
  const results = new Map<Item, Result | null>()
  for (const item of round % 2 === 0 ? items : items.toReversed()) results.set(item, await sample(item))
  return items.flatMap((item) => results.get(item) ?? [])
}

export class Running<Cluster extends System> implements AsyncDisposable {
  readonly systems = new Map<Contender<Cluster>, Cluster>()

  /** If a cluster fails to start, the exit handlers stop the others. */
  static async start<Cluster extends System>(
    contenders: Iterable<Contender<Cluster>>,
    network?: Network,
  ): Promise<Running<Cluster>> {
    const running = new Running<Cluster>()
    for (const contender of contenders) running.systems.set(contender, await contender.start(network))
    return running
  }

  systemOf(contender: Contender<Cluster>): Cluster {
    const system = this.systems.get(contender)
    if (system === undefined) throw new Error(`${contender.name} was not started`)
    return system
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const system of this.systems.values()) await system[Symbol.asyncDispose]()
  }
}
