// The entry point of a node that needs more than src/main.ts offers. The first argument has the `WrapperOptions` as JSON,
// and the others are the node's flags. The relay runs in the node's process, so it starts, stalls and ends with the node.
import type { RelayOptions } from './relay.ts'

export interface WrapperOptions {
  /** Whether the node dies when its input ends. That happens when its parent exits, even after SIGKILL. */
  readonly isAttached: boolean
  /** Null if the cluster has no faults. */
  readonly relay: RelayOptions | null
}

const [json = ''] = process.argv.splice(2, 1)
const { isAttached, relay }: WrapperOptions = JSON.parse(json)
if (isAttached) process.stdin.on('close', () => process.kill(process.pid, 'SIGKILL')).resume()
if (relay !== null) {
  const { startRelay } = await import('./relay.ts')
  await startRelay(relay)
}
await import('../../main.ts')
