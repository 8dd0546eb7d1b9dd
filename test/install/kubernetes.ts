// Runs the Kubernetes control plane without a container engine: the real etcd, API server and controller manager.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { until } from '../support/processes/process-cluster.ts'
import type { ContainerNetwork } from './containers.ts'

/** Calls the API server, and returns the response's text. Rejects if its status is not a success. */
export type KubernetesApi = (method: string, path: string, body?: object) => Promise<string>

/** Starts the control plane, and configures `kubectl` for commands in the test's network namespace. */
export async function startControlPlane(network: ContainerNetwork): Promise<KubernetesApi> {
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
  network.serve([
    ...['kube-controller-manager', '--kubeconfig=.kube/config', '--secure-port=0', '--leader-elect=false'],
    '--controllers=statefulset,deployment,replicaset,disruption,serviceaccount,endpointslice,job,namespace,garbagecollector,pvc-protection',
    // After its first attempt, the controller returns to a deleted namespace only with this period, by default 5m.
    '--namespace-sync-period=10s',
  ])
  // This process is outside the network namespace, but can reach a Unix socket in it.
  network.serve(['kubectl', 'proxy', '--unix-socket=api.sock'])
  const api = apiAt(join(network.directory, 'api.sock'))
  await until('the proxy listens', () => api('GET', '/readyz'))
  return api
}

function apiAt(socketPath: string): KubernetesApi {
  return async (method, path, body) => {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const headers = { 'content-type': type, ...(body && { 'transfer-encoding': 'chunked' }) }
    const [response] = await once(request({ socketPath, method, path, headers }).end(JSON.stringify(body)), 'response')
    const content = await text(response)
    if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${response.statusCode} ${content}`)
    return content
  }
}
