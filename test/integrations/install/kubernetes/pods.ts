// Follows the pods through a watch on the API server, and records when their containers ran.
import { eventually } from './eventually.ts'
import type { Namespaces } from './namespaces.ts'

/** The times have a resolution of one second. */
interface ContainerRun {
  readonly startedAt: string
  readonly finishedAt?: string
  readonly exitCode?: number
}

interface ContainerStatus {
  readonly containerID?: string
  readonly started: boolean
  readonly restartCount: number
  readonly state: { readonly running?: ContainerRun; readonly terminated?: ContainerRun }
}

interface PodObject {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string }
  readonly spec: { readonly nodeName?: string; readonly containers: readonly [{ readonly image: string }] }
  readonly status: {
    readonly podIP?: string
    readonly conditions?: readonly { readonly type: string; readonly status: string }[]
    readonly containerStatuses?: readonly [ContainerStatus]
  }
}

interface WatchEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'ERROR'
  readonly object: PodObject
}

export interface Pod {
  readonly name: string
  /** The tag of its image. */
  readonly tag: string
  readonly machine: string
  readonly ip: string
  /** Whether its container runs and has passed the startup probe. */
  readonly isStarted: boolean
  readonly isReady: boolean
  readonly isTerminating: boolean
  readonly restarts: number
}

export class PodWatch {
  readonly #namespaces: Namespaces
  #deletionsTaken = 0

  constructor(namespaces: Namespaces) {
    this.#namespaces = namespaces
    namespaces.start('pods', [
      'kubectl',
      'get',
      '--raw',
      '/api/v1/pods?watch=true&resourceVersion=0&timeoutSeconds=86400',
    ])
  }

  /** The pods that exist, sorted by name. */
  all(): readonly Pod[] {
    const objects = new Map<string, PodObject>()
    for (const { type, object } of this.#events()) {
      if (type === 'DELETED') objects.delete(object.metadata.name)
      else objects.set(object.metadata.name, object)
    }
    return [...objects.values()].map(describe).sort((a, b) => a.name.localeCompare(b.name))
  }

  /** Waits until the pod exists and meets the condition. */
  until(name: string, condition: (pod: Pod) => boolean = () => true): Promise<Pod> {
    const find = async () => this.all().find((pod) => pod.name === name && condition(pod))
    return eventually(`${name} meets ${String(condition)}`, find)
  }

  /** For each pod that is gone, oldest first: its name, and how its last container ended. */
  deletions(): readonly string[] {
    const deleted = this.#events().filter(({ type }) => type === 'DELETED')
    return deleted.slice(this.#deletionsTaken).map(({ object: { metadata, status } }) => {
      const exitCode = status.containerStatuses?.[0].state.terminated?.exitCode
      return `${metadata.name} ${exitCode === undefined ? 'did not exit' : `exited with ${exitCode}`}`
    })
  }

  /** Waits until at least `count` pods are gone, and removes them from `deletions`. */
  async takeDeletions(count = 0): Promise<readonly string[]> {
    await eventually(`${count} pods are gone`, async () => this.deletions().length >= count)
    const taken = this.deletions()
    this.#deletionsTaken += taken.length
    return taken
  }

  /** The smallest number of containers that were running after any exit so far. */
  fewestRunning(): number {
    const byContainer = new Map<string | undefined, ContainerRun>()
    for (const { containerID, state } of this.#events().flatMap(
      ({ object }) => object.status.containerStatuses ?? [],
    )) {
      const run = state.terminated ?? state.running
      if (run?.startedAt) byContainer.set(containerID, run)
    }
    const runs = [...byContainer.values()]
    const runningAt = (time: string): number =>
      runs.filter(({ startedAt, finishedAt }) => startedAt <= time && (finishedAt === undefined || finishedAt > time))
        .length
    return Math.min(...runs.flatMap(({ finishedAt }) => finishedAt ?? []).map(runningAt))
  }

  #events(): readonly WatchEvent[] {
    const completeLines = this.#namespaces.logOf('pods').split('\n').slice(0, -1)
    const events: readonly WatchEvent[] = completeLines.map((line) => JSON.parse(line))
    if (events.at(-1)?.type === 'ERROR') throw new Error(`the watch of the pods has ended: ${completeLines.at(-1)}`)
    return events
  }
}

function describe({ metadata, spec, status }: PodObject): Pod {
  const container = status.containerStatuses?.[0]
  return {
    name: metadata.name,
    tag: spec.containers[0].image.split(':')[1] ?? '',
    machine: spec.nodeName ?? '',
    ip: status.podIP ?? '',
    isStarted: container?.started === true,
    isReady: status.conditions?.find(({ type }) => type === 'Ready')?.status === 'True',
    isTerminating: metadata.deletionTimestamp !== undefined,
    restarts: container?.restartCount ?? 0,
  }
}
