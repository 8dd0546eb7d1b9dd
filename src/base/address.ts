// Addresses as operators write them, and as the log has them: `host:port`, with an IPv6 host in brackets.

export interface Address {
  readonly host: string
  readonly port: number
}

/** Null if the text is no address. */
export function readAddress(text: string): Address | null {
  const match = /^(?:\[([0-9A-Fa-f:.]{2,45})\]|([^:[\]\s\p{Cc}/=,]{1,254})):(\d{1,5})$/u.exec(text)
  const host = match?.[1] ?? match?.[2]
  const port = Number(match?.[3])
  return host === undefined || port < 1 || port > 65_535 ? null : { host, port }
}

export function addressText({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** Whether it means all interfaces. One can listen there, but from another machine it leads nowhere. */
export function isWildcard({ host }: Address): boolean {
  return host === '0.0.0.0' || host === '::'
}
