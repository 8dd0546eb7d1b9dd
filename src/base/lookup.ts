// Resolves the names of nodes, for their peers and clients. If a name server does not answer, a lookup takes 5 s or
// more, which is longer than a dial may take. So the lookup goes on when its dial is given up, and the next dial finds
// the answer. Otherwise no node could be found by name while the first of two name servers is down.
import type { LookupAddress } from 'node:dns'
import { lookup } from 'node:dns/promises'
import type { LookupFunction } from 'node:net'
import { callbackify } from 'node:util'

/** Longer than the pause before the next dial, and short enough to follow a member that has moved. */
const keptMs = 5000

const askSystem = (name: string): Promise<LookupAddress[]> => lookup(name, { all: true })

/** For `connect`, which must ask for all addresses. Each name has at most one lookup under way. */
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
 * A name may stand for several addresses, and a server listens at one of them: the one that the system names first. For
 * `localhost` it is the one of IPv4, which stands in everybody's settings.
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
