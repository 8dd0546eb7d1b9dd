// Runs Kubernetes without a container engine: the real API server, and a fake kubelet that runs the pods of a stored
// StatefulSet.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../support/processes/process-cluster.ts'
import type { Container, ContainerNetwork } from './containers.ts'

type ProbeName = 'startupProbe' | 'livenessProbe' | 'readinessProbe'

interface ContainerSpec extends Record<ProbeName, { httpGet: { scheme: string; port: string; path: string } }> {
  readonly image: string
  readonly env: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[]
  readonly ports: readonly { name: string; containerPort: number }[]
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[]
}

export interface StatefulSet {
  readonly metadata: { name: string; namespace: string }
  readonly spec: {
    replicas: number
    serviceName: string
    template: {
      metadata: { labels: object }
      spec: { containers: [ContainerSpec]; volumes: readonly { name: string; secret: { secretName: string } }[] }
    }
  }
}

export interface Pod extends Container {
  probe(name: ProbeName): Promise<string>
}

/** Starts etcd and the API server, and configures `kubectl` for commands in the test's network namespace. */
export async function startApiServer(network: ContainerNetwork): Promise<void> {
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  writeFileSync(join(network.directory, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
  writeFileSync(join(network.directory, 'users.csv'), `${token},test,test,system:masters\n`)
  network.serve(['etcd', '--unsafe-no-fsync'])
  network.serve([
    ...['kube-apiserver', '--etcd-servers=http://127.0.0.1:2379', '--cert-dir=api', '--token-auth-file=users.csv'],
    ...['--bind-address=127.0.0.1', '--advertise-address=192.0.2.254', '--service-account-issuer=https://localhost'],
    ...['--service-account-key-file=accounts.key', '--service-account-signing-key-file=accounts.key'],
  ])
  const server = 'https://127.0.0.1:6443'
  await until('the API server is ready', () =>
    network.shell(
      `curl -fs --retry 5 --retry-all-errors --cacert api/apiserver.crt --oauth2-bearer ${token} ${server}/readyz`,
    ),
  )
  await network.shell(`kubectl config set-cluster test --server=${server} --certificate-authority=api/apiserver.crt
    kubectl config set-credentials test --token=${token}
    kubectl config set-context test --cluster=test --user=test; kubectl config use-context test`)
}

/** Writes the current secrets into the directories that the pods mount. */
export async function deliverSecrets(network: ContainerNetwork, { metadata, spec }: StatefulSet): Promise<void> {
  for (const { name, secret } of spec.template.spec.volumes) {
    const { data } = JSON.parse(
      await network.shell(`kubectl -n ${metadata.namespace} get secret ${secret.secretName} -o json`),
    )
    const directory = join(network.directory, 'volumes', name)
    mkdirSync(directory, { recursive: true })
    for (const [file, content] of Object.entries<string>(data)) writeFileSync(join(directory, file), content, 'base64')
  }
}

export async function startPod(
  network: ContainerNetwork,
  { metadata, spec }: StatefulSet,
  ordinal: number,
): Promise<Pod> {
  const { containers, volumes } = spec.template.spec
  const [container] = containers
  const pod = `${metadata.name}-${ordinal}`
  const host = `${pod}.${spec.serviceName}.${metadata.namespace}.svc`
  const variables = variablesOf(container, { 'metadata.name': pod, 'metadata.namespace': metadata.namespace })
  const mounts = container.volumeMounts.map(({ name, mountPath, readOnly = false }) => ({
    source: volumes.some((volume) => volume.name === name) ? `volumes/${name}` : `claims/${name}-${pod}`,
    target: mountPath,
    readOnly,
  }))
  const probe = (kind: ProbeName): Promise<string> => {
    const { scheme, port, path } = container[kind].httpGet
    const number = container.ports.find(({ name }) => name === port)?.containerPort
    // The kubelet has no key, and checks no certificate.
    return network.shell(`curl -fs --insecure ${scheme}://${host}:${number}${path}`)
  }
  return { probe, ...(await network.start({ host, variables, mounts })) }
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
