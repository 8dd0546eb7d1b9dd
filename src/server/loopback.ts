// Recognizes the addresses that only this machine can reach.
import { BlockList, isIPv6 } from 'node:net'
import type { Address } from '../base/address.ts'

const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8)
loopback.addAddress('::1', 'ipv6')

/** False for every host name except `localhost`, so resolve a name first. */
export function isLoopback({ host }: Address): boolean {
  return host === 'localhost' || loopback.check(host, isIPv6(host) ? 'ipv6' : 'ipv4')
}
