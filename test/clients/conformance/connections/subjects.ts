// Our own clients as subjects of the connection cases. Those that need a compiler are in their own suites.
import { built, fromRoot } from '../../../support/checkout.ts'
import { program } from '../../../support/processes/command-line.ts'
import { pythonAdapter } from '../adapters.ts'
import type { TrustStore } from './cases.ts'
import type { ConnectionSubject } from './driver.ts'

const trustStores: Readonly<Record<string, TrustStore>> = {
  NODE_EXTRA_CA_CERTS: (caFile) => ({ NODE_EXTRA_CA_CERTS: caFile }),
  "OpenSSL's store": (caFile) => ({ SSL_CERT_FILE: caFile, NODE_OPTIONS: '--use-openssl-ca' }),
  "the system's store": (caFile) => ({ SSL_CERT_FILE: caFile, NODE_OPTIONS: '--use-system-ca' }),
  setDefaultCACertificates: (caFile) => {
    const code = `import fs from 'node:fs'
      import tls from 'node:tls'
      tls.setDefaultCACertificates([fs.readFileSync(${JSON.stringify(caFile)}, 'utf8')])`
    return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(code)}` }
  },
}

type SubjectName = 'node' | 'cli' | 'blocking' | 'asyncio'

export function ownSubjects(): Readonly<Record<SubjectName, ConnectionSubject>> {
  const node = process.execPath
  const adapter = (name: string): string => fromRoot(`test/clients/conformance/connections/${name}-adapter.ts`)
  return {
    node: { name: 'Node.js', command: [node, adapter('node'), built('src/client/index.js')], trustStores },
    cli: { name: 'the CLI', command: [node, adapter('cli'), program], trustStores, sharesClient: false },
    blocking: { name: 'blocking Python', command: pythonAdapter('blocking') },
    asyncio: { name: 'asyncio', command: pythonAdapter('asyncio') },
  }
}
