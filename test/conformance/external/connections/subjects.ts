// Our own clients as subjects of the connection cases. Those that need a compiler are in their own suites.
import { join } from 'node:path'
import { built, fromRoot, root } from '../../../support/checkout.ts'
import { program } from '../../../support/processes/command-line.ts'
import { pythonAdapter } from '../adapters.ts'
import type { TrustStore } from './cases.ts'
import type { ConnectionSubject } from './driver.ts'

const nodeStores: Readonly<Record<string, TrustStore>> = {
  NODE_EXTRA_CA_CERTS: (caFile) => ({ NODE_EXTRA_CA_CERTS: caFile }),
  "OpenSSL's store": (caFile) => ({ SSL_CERT_FILE: caFile, NODE_OPTIONS: '--use-openssl-ca' }),
}

const newestNodeStores: Readonly<Record<string, TrustStore>> = {
  ...nodeStores,
  "the system's store": (caFile) => ({ SSL_CERT_FILE: caFile, NODE_OPTIONS: '--use-system-ca' }),
  setDefaultCACertificates: (caFile) => {
    const code = `import fs from 'node:fs'
      import tls from 'node:tls'
      tls.setDefaultCACertificates([fs.readFileSync(${JSON.stringify(caFile)}, 'utf8')])`
    return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(code)}` }
  },
}

const runtimes = {
  oldest: { node: join(root, 'node_modules/.cache/holdfast-node/20/bin/node'), trustStores: nodeStores },
  newest: { node: join(root, 'node_modules/.cache/holdfast-node/26/bin/node'), trustStores: newestNodeStores },
}

type SubjectName = 'node' | 'cli' | 'blocking' | 'asyncio'

export function subjectsOn(age: keyof typeof runtimes): Readonly<Record<SubjectName, ConnectionSubject>> {
  const { node, trustStores } = runtimes[age]
  const adapter = (name: string): string => fromRoot(`test/conformance/external/connections/${name}-adapter.ts`)
  return {
    node: { name: 'Node.js', command: [node, adapter('node'), built('src/client/index.js')], trustStores },
    cli: { name: 'the CLI', command: [node, adapter('cli'), program], trustStores, sharesClient: false },
    blocking: { name: 'blocking Python', command: pythonAdapter('blocking') },
    asyncio: { name: 'asyncio', command: pythonAdapter('asyncio') },
  }
}
