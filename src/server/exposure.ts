import { isLoopback } from './config.ts'
import type { Config } from './config.ts'

type SecurityConfig = Pick<Config, 'id' | 'http' | 'peerListen' | 'httpTls' | 'peerTls' | 'access'>

/** The startup warning for a node that listens beyond loopback without TLS or access control, or null. */
export function exposureWarning({ id, http, peerListen, httpTls, peerTls, access }: SecurityConfig): string | null {
  const open: (readonly [what: string, remedy: string])[] = []
  if (!isLoopback(peerListen) && peerTls?.isRequired !== true) {
    const make = `\`holdfast tls ca\`, \`holdfast tls cert ${id}\`, then --peer-cert, --peer-key and --peer-ca`
    open.push(['pass for a member', peerTls === null ? make : '--peer-tls require'])
  }
  if (!isLoopback(http) && httpTls?.isRequired !== true) {
    const make = `\`holdfast tls cert ${id} --host HOST\`, then --http-cert and --http-key`
    open.push(['read and change what clients send', httpTls === null ? make : '--http-tls require'])
  }
  if (!isLoopback(http) && access?.mode !== 'require') {
    open.push([
      'release every lock',
      access === null ? '`holdfast key add NAME`, then --access-file' : '--access require',
    ])
  }
  if (open.length === 0) return null
  const each = open.map(([what, remedy]) => `${what} (against that: ${remedy})`)
  return `this node listens beyond loopback, and anybody on the network can ${each.join('; ')}. See docs/security.md`
}
