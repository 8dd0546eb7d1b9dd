// Resolves the host names of nodes for peers and clients, with a short-lived cache. If a name server is down, a lookup
// takes 5 s or more, which exceeds the dial timeout. The lookup therefore continues after the dial times out, and the
// next dial uses its result. Otherwise no name could be resolved while the first of two name servers is down.
import type { LookupAddress } from 'node:dns'
import { lookup } from 'node:dns/promises'
import type { LookupFunction } from 'node:net'
import { callbackify } from 'node:util'

/** How long a result is cached: longer than the redial delay, but short enough to notice that a member has moved. */
const keptMs = 5000

const askSystem = (name: string): Promise<LookupAddress[]> => lookup(name, { all: true })

/** A `lookup` function for `net.connect`, which must request all addresses. Runs one lookup per name at a time. */
export function createLookup(ask = askSystem): LookupFunction {
  const answers = new Map<string, Promise<LookupAddress[]>>()
  const begin = (name: string): Promise<LookupAddress[]> => {
    const answer = ask(name)
    const forget = (): void => void answers.delete(name)
    answers.set(name, answer)
    answer.then(() => setTimeout(forget, keptMs).unref(), forget)
    return answer
  }
  const find = callbackify((name: string) => answers.get(name) ?? begin(name))
  return (name, _options, done) => find(name, (error, addresses) => done(error, error === null ? addresses : []))
}

/**
 * Resolves a host name to the one address that a server should listen on: the first that the resolver returns. For
 * `localhost` it prefers IPv4, because client configurations usually say 127.0.0.1.
 */
export async function addressToListenAt(
  { host, port }: { readonly host: string; readonly port: number },
  ask = askSystem,
): Promise<{ readonly host: string; readonly port: number }> {
  const addresses = await ask(host)
  const [first] = addresses
  const ofIpv4 = host === 'localhost' ? addresses.find(({ family }) => family === 4) : undefined
  return { host: (ofIpv4 ?? first)?.address ?? host, port }
}
