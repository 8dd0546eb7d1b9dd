// Simulates the scheduler and the kubelet, which need a container engine. It runs the pods that the real controllers
// create, reports their status, and terminates those that are deleted. It never decides which pod is replaced.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Container, ContainerNetwork } from './containers.ts'
import type { KubernetesApi } from './kubernetes.ts'
import { installed } from './shell.ts'

type ProbeName = 'startupProbe' | 'livenessProbe' | 'readinessProbe'

interface ContainerSpec extends Record<ProbeName, { httpGet: { scheme: string; port: string; path: string } }> {
  readonly name: string
  readonly image: string
  readonly env: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[]
  readonly ports: readonly { name: string; containerPort: number }[]
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[]
  readonly lifecycle: { preStop: { exec: { command: readonly string[] } } }
}

interface PodObject {
  readonly metadata: { name: string; uid: string; deletionTimestamp?: string }
  readonly spec: {
    subdomain: string
    containers: [ContainerSpec]
    volumes: readonly { name: string; secret?: { secretName: string }; persistentVolumeClaim?: { claimName: string } }[]
  }
}

interface Pod {
  object: PodObject
  container: Container | null
  isReady: boolean
}

const namespace = 'holdfast'
const base = `/api/v1/namespaces/${namespace}`
const pollMs = 200

export class Kubelet {
  /** The names of pods, and the images, whose containers cannot start. */
  readonly broken = new Set<string>()
  /** Pods whose status is not updated, as in the first minute after their machine has failed. */
  readonly unreported = new Set<string>()
  /** Pods that get a new IP address at their next start, while DNS keeps the old one. */
  readonly moving = new Set<string>()
  /** For each pod that was deleted: its name, and how its hook and its process ended. */
  readonly terminations: string[] = []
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
      [[ " $*" =~ ' exec '([^ ]+).*' -- '(.*) ]] && exec sh "exec/\${BASH_REMATCH[1]}" \${BASH_REMATCH[2]}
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
    const container = this.container(name)
    await container.stop('SIGKILL')
    const pod = this.#pods.get(name)
    if (pod !== undefined) Object.assign(pod, { container: null, isReady: false })
  }

  /** Like the kubelet, the API server's proxy sends no key and checks no certificate. */
  async probe(name: string, kind: ProbeName): Promise<boolean> {
    const spec = this.#pods.get(name)?.object.spec.containers[0]
    if (spec === undefined) return false
    const { scheme, port, path } = spec[kind].httpGet
    const number = spec.ports.find((each) => each.name === port)?.containerPort
    return this.#api('GET', `${base}/pods/${scheme.toLowerCase()}:${name}:${number}/proxy${path}`).then(
      () => true,
      () => false,
    )
  }

  /** Writes the current secrets into the directories that the pods mount. */
  async deliverSecrets(): Promise<void> {
    for (const { metadata, data } of JSON.parse(await this.#api('GET', `${base}/secrets`)).items) {
      const directory = join(this.#network.directory, 'volumes', metadata.name)
      mkdirSync(directory, { recursive: true })
      for (const [file, content] of Object.entries<string>(data))
        writeFileSync(join(directory, file), content, 'base64')
    }
  }

  async #watch(): Promise<void> {
    for (; !this.#isStopped; await pause(pollMs)) {
      const objects: readonly PodObject[] = JSON.parse(await this.#api('GET', `${base}/pods`)).items
      for (const object of objects) {
        const known = this.#pods.get(object.metadata.name)
        if (known?.object.metadata.uid === object.metadata.uid) {
          known.object = object
          continue
        }
        const pod: Pod = { object, container: null, isReady: false }
        this.#pods.set(object.metadata.name, pod)
        this.#tasks.push(this.#run(pod))
      }
    }
  }

  /** Runs a pod from its creation to its deletion. */
  async #run(pod: Pod): Promise<void> {
    const { metadata, spec } = pod.object
    const { name } = metadata
    const [{ name: containerName, image }] = spec.containers
    // A pod that is bound to a machine is deleted gracefully: its object stays until the kubelet removes it.
    await this.#api('POST', `${base}/pods/${name}/binding`, { metadata: { name }, target: { name: 'machine' } })
    let reported = ''
    for (; pod.object.metadata.deletionTimestamp === undefined; await pause(pollMs)) {
      if (this.#isStopped) return
      if (!this.broken.has(name) && !this.broken.has(image)) pod.container ??= await this.#start(pod.object)
      const { container } = pod
      const ready = container !== null && (await this.probe(name, 'readinessProbe'))
      const state = container === null ? { waiting: {}, running: null } : { waiting: null, running: { startedAt } }
      const status = {
        phase: 'Running',
        ...(container !== null && { podIP: container.ip, podIPs: [{ ip: container.ip }] }),
        conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
        containerStatuses: [{ name: containerName, image, ready, state }],
      }
      if (JSON.stringify(status) !== reported && !this.unreported.has(name)) {
        await this.#api('PATCH', `${base}/pods/${name}/status`, { status })
        reported = JSON.stringify(status)
      }
      pod.isReady = ready && pod.container === container
    }
    await this.#terminate(pod)
  }

  async #terminate(pod: Pod): Promise<void> {
    const { container, object } = pod
    const { name } = object.metadata
    pod.isReady = false
    const hook = object.spec.containers[0].lifecycle.preStop.exec.command.map(quoted).join(' ')
    const hookResult = await container?.shell(hook).catch(String)
    const exitCode = await container?.stop('SIGTERM')
    pod.container = null
    this.terminations.push(container === null ? `${name} was not running` : `${hookResult}; exit ${String(exitCode)}`)
    await this.#api('DELETE', `${base}/pods/${name}?gracePeriodSeconds=0`)
  }

  async #start({ metadata: { name }, spec }: PodObject): Promise<Container> {
    const [containerSpec] = spec.containers
    const mounts = containerSpec.volumeMounts.map(({ name, mountPath, readOnly = false }) => {
      const { secret, persistentVolumeClaim } = spec.volumes.find((volume) => volume.name === name) ?? {}
      return {
        source: `volumes/${secret?.secretName ?? persistentVolumeClaim?.claimName}`,
        target: mountPath,
        readOnly,
      }
    })
    const container = await this.#network.start({
      host: `${name}.${spec.subdomain}.${namespace}.svc`,
      hasMoved: this.moving.delete(name),
      variables: variablesOf(containerSpec, { 'metadata.name': name, 'metadata.namespace': namespace }),
      mounts,
    })
    writeFileSync(join(this.#network.directory, 'exec', name), `exec ${container.enter.map(quoted).join(' ')} "$@"`)
    return container
  }
}

const startedAt = '2030-01-01T00:00:00Z'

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
