// Simulates the scheduler and the kubelet, which need a container engine. It runs the pods that the real controllers
// create, reports their status, and terminates those that are deleted. It never decides which pod is replaced.
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Container, ContainerNetwork } from './containers.ts'
import type { KubernetesApi } from './kubernetes.ts'
import { installed } from './shell.ts'

type ProbeName = 'startupProbe' | 'livenessProbe' | 'readinessProbe'

interface ContainerSpec extends Partial<
  Record<ProbeName, { httpGet: { scheme: string; port: string; path: string } }>
> {
  readonly name: string
  readonly image: string
  readonly command?: readonly string[]
  readonly env: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[]
  readonly ports?: readonly { name: string; containerPort: number }[]
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[]
}

interface Volume {
  readonly name: string
  readonly secret?: { secretName: string }
  readonly persistentVolumeClaim?: { claimName: string }
}

interface PodObject {
  /** `deletionTimestamp` is the end of the grace period. */
  readonly metadata: { name: string; uid: string; deletionTimestamp?: string }
  readonly spec: { subdomain?: string; restartPolicy: string; containers: [ContainerSpec]; volumes: readonly Volume[] }
}

interface Pod {
  object: PodObject
  container: Container | null
  /** That of its last container; undefined until one has exited. */
  exitCode?: unknown
  isReady: boolean
  reported: string
}

const namespace = 'holdfast'
const base = `/api/v1/namespaces/${namespace}`
const pollMs = 400

export class Kubelet {
  /** The names of pods, and the images, whose containers cannot start. */
  readonly broken = new Set<string>()
  /** Pods whose status is not updated, as in the first minute after their machine has failed. */
  readonly unreported = new Set<string>()
  /** Pods that get a new IP address at their next start, while DNS keeps the old one. */
  readonly moving = new Set<string>()
  /** For each pod that was deleted: its name, and how its process ended. */
  readonly terminations: string[] = []
  /** The smallest number of running containers after any exit since this was last reset. */
  fewestRunning = Infinity
  readonly #network: ContainerNetwork
  readonly #api: KubernetesApi
  readonly #pods = new Map<string, Pod>()
  readonly #tasks: Promise<void>[] = []
  #isStopped = false

  constructor(network: ContainerNetwork, api: KubernetesApi) {
    this.#network = network
    this.#api = api
    // The API server would pass `kubectl exec` on to the kubelet. This wrapper enters the container directly.
    mkdirSync(join(network.directory, 'exec'))
    const wrapper = `#!/bin/bash
      if [[ " $*" =~ ' exec '(-i' ')?([^ ]+) ]]; then
        while [[ $1 != -- ]]; do shift; done
        exec sh "exec/\${BASH_REMATCH[2]}" "\${@:2}"
      fi
      exec '${installed.tools}/bin/kubectl' --warnings-as-errors "$@"`
    writeFileSync(join(network.directory, 'bin/kubectl'), wrapper, { mode: 0o755 })
    this.#tasks.push(this.#watch())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#tasks)
  }

  isReady(name: string): boolean {
    return this.#pods.get(name)?.isReady === true
  }

  imageOf(name: string): string | undefined {
    return this.#pods.get(name)?.object.spec.containers[0].image
  }

  container(name: string): Container {
    const container = this.#pods.get(name)?.container
    if (!container) throw new Error(`${name} is not running`)
    return container
  }

  /** Kills the pod's process. It is restarted unless it is `broken`. */
  async crash(name: string): Promise<void> {
    await this.container(name).stop('SIGKILL')
  }

  /** Like the kubelet, the API server's proxy sends no key and checks no certificate. */
  async probe(name: string, kind: ProbeName): Promise<boolean> {
    const spec = this.#pods.get(name)?.object.spec.containers[0]
    if (spec?.[kind] === undefined) return spec !== undefined
    const { scheme, port, path } = spec[kind].httpGet
    const number = spec.ports?.find((each) => each.name === port)?.containerPort
    return this.#api('GET', `${base}/pods/${scheme.toLowerCase()}:${name}:${number}/proxy${path}`).then(
      () => true,
      () => false,
    )
  }

  /** Writes the current secrets into the directories that the pods mount. This also happens when a container starts. */
  async deliverSecrets(): Promise<void> {
    for (const { metadata, data } of JSON.parse(await this.#api('GET', `${base}/secrets`)).items) {
      const directory = join(this.#network.directory, 'volumes', metadata.name)
      mkdirSync(directory, { recursive: true })
      for (const [file, content] of Object.entries<string>(data)) {
        writeFileSync(join(directory, '.next'), content, 'base64')
        renameSync(join(directory, '.next'), join(directory, file))
      }
    }
  }

  /** The directory of a claim's volume, relative to that of the network. A new claim with the same name is empty. */
  async volumeOf(claimName: string): Promise<string> {
    return `volumes/${JSON.parse(await this.#api('GET', `${base}/persistentvolumeclaims/${claimName}`)).metadata.uid}`
  }

  async #watch(): Promise<void> {
    await this.#api('POST', '/api/v1/nodes', { metadata: { name: 'machine' } })
    for (; !this.#isStopped; await pause(pollMs)) {
      const objects: readonly PodObject[] = JSON.parse(await this.#api('GET', `${base}/pods`)).items
      for (const object of objects) {
        const known = this.#pods.get(object.metadata.name)
        if (known?.object.metadata.uid === object.metadata.uid) {
          known.object = object
          continue
        }
        const pod: Pod = { object, container: null, isReady: false, reported: '' }
        this.#pods.set(object.metadata.name, pod)
        this.#tasks.push(this.#run(pod))
      }
    }
  }

  /** Runs a pod from its creation to its deletion. */
  async #run(pod: Pod): Promise<void> {
    const { metadata, spec } = pod.object
    const { name, uid } = metadata
    // A pod that is bound to a machine is deleted gracefully: its object stays until the kubelet removes it.
    const binding = { metadata: { name, uid }, target: { name: 'machine' } }
    if ((await this.#api('POST', `${base}/pods/${name}/binding`, binding).catch(ifGone)) === null) return
    for (; pod.object.metadata.deletionTimestamp === undefined; await pause(pollMs)) {
      if (this.#isStopped) return
      const isBroken = this.broken.has(name) || this.broken.has(spec.containers[0].image)
      if (pod.container === null && !isBroken && !hasEnded(pod)) await this.#start(pod)
      await this.#report(pod)
    }
    await this.#terminate(pod)
  }

  async #terminate(pod: Pod): Promise<void> {
    const { name, uid } = pod.object.metadata
    const exited = pod.container?.stop('SIGTERM')
    for (; pod.container !== null; await pause(pollMs)) {
      if (this.#isStopped) return
      if (Date.now() > Date.parse(pod.object.metadata.deletionTimestamp ?? '')) await pod.container.stop('SIGKILL')
      await this.#report(pod)
    }
    this.terminations.push(
      `${name} ${exited === undefined ? 'was not running' : `exited with ${String(await exited)}`}`,
    )
    await this.#api('DELETE', `${base}/pods/${name}`, { gracePeriodSeconds: 0, preconditions: { uid } }).catch(ifGone)
  }

  async #report(pod: Pod): Promise<void> {
    const { container, object } = pod
    const { name } = object.metadata
    const [{ name: containerName, image }] = object.spec.containers
    const ready = container !== null && (await this.probe(name, 'readinessProbe'))
    const started = ready || (container !== null && (await this.probe(name, 'startupProbe')))
    const state = container === null ? { waiting: {}, running: null } : { waiting: null, running: { startedAt } }
    const status = {
      phase: hasEnded(pod) ? (pod.exitCode === 0 ? 'Succeeded' : 'Failed') : 'Running',
      ...(container !== null && { podIP: container.ip, podIPs: [{ ip: container.ip }] }),
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      containerStatuses: [{ name: containerName, image, started, ready, state }],
    }
    if (JSON.stringify(status) !== pod.reported && !this.unreported.has(name)) {
      await this.#api('PATCH', `${base}/pods/${name}/status`, { status }).catch(ifGone)
      pod.reported = JSON.stringify(status)
    }
    pod.isReady = ready && pod.container === container
  }

  async #start(pod: Pod): Promise<void> {
    const { metadata, spec } = pod.object
    const { name } = metadata
    const [containerSpec] = spec.containers
    await this.deliverSecrets()
    const mounts = containerSpec.volumeMounts.map(async ({ name, mountPath, readOnly = false }) => {
      const { secret, persistentVolumeClaim: claim } = spec.volumes.find((volume) => volume.name === name) ?? {}
      const source = claim === undefined ? `volumes/${secret?.secretName}` : await this.volumeOf(claim.claimName)
      return { source, target: mountPath, readOnly }
    })
    const container = await this.#network.start({
      host: spec.subdomain === undefined ? name : `${name}.${spec.subdomain}.${namespace}.svc`,
      hasMoved: this.moving.delete(name),
      command: containerSpec.command,
      variables: variablesOf(containerSpec, { 'metadata.name': name, 'metadata.namespace': namespace }),
      mounts: await Promise.all(mounts),
    })
    writeFileSync(join(this.#network.directory, 'exec', name), `exec ${container.enter.map(quoted).join(' ')} "$@"`)
    pod.container = container
    void container.exited.then((exitCode) => {
      Object.assign(pod, { container: null, isReady: false, exitCode })
      const running = [...this.#pods.values()].filter((each) => each.container !== null)
      this.fewestRunning = Math.min(this.fewestRunning, running.length)
    })
  }
}

const startedAt = '2030-01-01T00:00:00Z'

function hasEnded({ object, exitCode }: Pod): boolean {
  return object.spec.restartPolicy === 'Never' && exitCode !== undefined
}

/** The API server removes a deleted pod at once if it is not bound yet, or has ended. */
function ifGone(error: Error): null {
  if (/: 40[49] /.test(error.message)) return null
  throw error
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`)}'`
}

/** Resolves a container's environment, expanding `$(NAME)` references to earlier variables. */
function variablesOf({ env }: ContainerSpec, fields: Readonly<Record<string, string>>): Record<string, string> {
  const variables: Record<string, string> = {}
  for (const { name, value = '', valueFrom } of env)
    variables[name] =
      fields[valueFrom?.fieldRef.fieldPath ?? ''] ??
      value.replaceAll(/\$\((\w+)\)/g, (whole, other: string) => variables[other] ?? whole)
  return variables
}
