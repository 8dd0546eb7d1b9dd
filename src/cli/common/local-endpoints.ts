// Finds the nodes on this machine for a command that was given no endpoints.
import { connect } from 'node:net'

export interface LocalPorts {
  /** The ports of `./cluster.sh up`. `holdfast dev` and the Debian package use the first. */
  readonly cluster: readonly number[]
  /** The port of `holdfast serve` without `--http`. */
  readonly node: number
}

const host = '127.0.0.1'
export const defaultPorts: LocalPorts = { cluster: [7101, 7102, 7103], node: 7100 }
/** On loopback, only a packet filter or a full accept queue delays a connection. */
const connectTimeoutMs = 1000

/**
 * The two sets of ports may belong to different clusters, so they are not combined. Unless only the single node is
 * running, the result is the local cluster.
 */
export async function findLocalEndpoints({ cluster, node }: LocalPorts = defaultPorts): Promise<readonly string[]> {
  const isOnlyNode = !(await isRefused(node)) && (await Promise.all(cluster.map(isRefused))).every(Boolean)
  return (isOnlyNode ? [node] : cluster).map((port) => `http://${host}:${port}`)
}

function isRefused(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: connectTimeoutMs })
    const finish = (result: boolean) => (): void => {
      socket.destroy()
      resolve(result)
    }
    socket.on('error', finish(true)).on('connect', finish(false)).on('timeout', finish(false))
  })
}
