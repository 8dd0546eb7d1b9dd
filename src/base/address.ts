// Parses and formats network addresses as they appear in flags and in the Raft log: `host:port`, with an IPv6 host in
// brackets.

export interface Address {
  readonly host: string
  readonly port: number
}

/** Parses `host:port`. Returns null if the text is not a valid address. */
export function readAddress(text: string): Address | null {
  const match = /^(?:\[([0-9A-Fa-f:.]{2,45})\]|([^:[\]\s\p{Cc}/=,]{1,254})):(\d{1,5})$/u.exec(text)
  const host = match?.[1] ?? match?.[2]
  const port = Number(match?.[3])
  return host === undefined || port < 1 || port > 65_535 ? null : { host, port }
}

export function formatAddress({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** Whether the host means all interfaces. A server can listen on such an address, but other machines cannot dial it. */
export function isWildcard({ host }: Address): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** Whether the host is a name that needs a DNS lookup, and not an IP address. */
export function hasHostName({ host }: Address): boolean {
  return !host.includes(':') && !/^[\d.]+$/.test(host)
}
