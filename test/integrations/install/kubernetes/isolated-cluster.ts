// Starts a cluster with a running pod, prints its first process and its directory, and waits to be interrupted.
import { once } from 'node:events'
import t from 'tap'
import { KubernetesCluster } from './cluster.ts'
import { eventually } from './eventually.ts'

const cluster = await KubernetesCluster.start(t, { machines: 1 })
await eventually('the pod is accepted', () => cluster.shell('kubectl run waiting --image=registry.example/pause:1'))
await cluster.pods.until('waiting', ({ isReady }) => isReady)
const { pid, directory } = cluster.namespaces
console.log(JSON.stringify({ pid, directory }))
await once(process.stdin.resume(), 'end')
