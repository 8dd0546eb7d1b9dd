// Puts a round trip of about 2 ms between the nodes of a cluster, as between availability zones. The nodes advertise the
// ports of a TCP relay that holds their traffic. Unlike netem, a relay needs no kernel module and no privileges. It
// does use CPU time, more of it for a system that sends more messages, and it does not delay TCP's acknowledgments.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../cluster.ts'
import { median } from '../statistics.ts'
import { Servers } from './servers.ts'
import { host } from './system.ts'

const program = fileURLToPath(new URL('relay-process.ts', import.meta.url))

export class Relays implements AsyncDisposable {
  readonly #servers = new Servers()

  /** A `Network` that starts one relay process for each cluster. */
  readonly network = async (ports: readonly number[], taken: readonly number[]): Promise<readonly number[]> => {
    // The cluster has not bound its ports yet, so the system may offer them again.
    const offered = await freePorts(ports.length + taken.length)
    const relayed = offered.filter((port) => !taken.includes(port)).slice(0, ports.length)
    this.#servers.start(process.execPath, [program, ...ports.map((port, index) => `${relayed[index]}:${port}`)])
    await this.#servers.until('the relay', () => Promise.all(relayed.map(probe)))
    return relayed
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#servers[Symbol.asyncDispose]()
  }
}

/** Returns the median round trip of one byte through a relay. */
export async function relayRoundTripMs(): Promise<number> {
  await using relays = new Relays()
  const ports = await freePorts(1)
  const echo = createServer({ noDelay: true }, (socket) => socket.on('error', () => {}).pipe(socket))
  await once(echo.listen(ports[0], host), 'listening')
  const [port = 0] = await relays.network(ports, ports)
  const socket = connect({ host, port, noDelay: true })
  const timesMs = []
  while (timesMs.length < 200) {
    const began = performance.now()
    socket.write('x')
    await once(socket, 'data')
    timesMs.push(performance.now() - began)
  }
  socket.destroy()
  echo.close()
  return median(timesMs)
}

async function probe(port: number): Promise<void> {
  const socket = connect({ host, port })
  await once(socket, 'connect').finally(() => socket.destroy())
}
