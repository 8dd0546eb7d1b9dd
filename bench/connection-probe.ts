// Loaded into a node to record when it accepts connections. Each message from the benchmark is answered with the times
// since the previous one, in milliseconds since 1970.
import { subscribe } from 'node:diagnostics_channel'

const acceptedAt: number[] = []

subscribe('net.server.socket', () => acceptedAt.push(Date.now()))
process.on('message', () => process.send?.(acceptedAt.splice(0)))
