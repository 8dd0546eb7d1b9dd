// The client's transports with real sockets and virtual timers. No timeout fires until the test lets time pass, so a stall
// of the machine cannot overtake a response.
import type { Test } from 'tap'
import { Endpoints, systemConnector } from '../../../src/client/connections/endpoint.ts'
import { Transports } from '../../../src/client/connections/transport.ts'
import type { Credentials } from '../../../src/client/settings/credentials.ts'
import { VirtualEnvironment } from './virtual-environment.ts'

export function startTransports(t: Test, credentials?: Credentials) {
  const time = new VirtualEnvironment(() => 'silence')
  let dials = 0
  const endpoints = new Endpoints(time, credentials, (...args) => {
    const connector = systemConnector(...args)
    return { ...connector, connect: () => (dials++, connector.connect()) }
  })
  const transports = new Transports({ clock: time.clock, setTimer: time.setTimer.bind(time), endpoints })
  t.teardown(() => transports.close())
  return { transports, time, endpoints, dials: () => dials }
}
