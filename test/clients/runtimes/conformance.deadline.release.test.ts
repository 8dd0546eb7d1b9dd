// Runs the Node.js client on Bun and Deno through every conformance cell, and through the connection cases.
import t from 'tap'
import { built, fromRoot } from '../../support/checkout.ts'
import type { TrustStore } from '../conformance/connections/cases.ts'
import { runConnectionCases } from '../conformance/connections/driver.ts'
import { runMatrix, startTestbed } from '../conformance/driver.ts'
import { features, hasFeature, recipes } from '../conformance/protocol.ts'
import { runtimes } from './runtimes.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

const adapter = fromRoot('test/clients/conformance/node-adapter.ts')
const connectionAdapter = fromRoot('test/clients/conformance/connections/node-adapter.ts')
const client = built('src/client/index.js')

const trustStores: Readonly<Record<string, TrustStore>> = {
  NODE_EXTRA_CA_CERTS: (caFile) => ({ NODE_EXTRA_CA_CERTS: caFile }),
}

/** The cases in which the TLS library of a runtime differs from OpenSSL. docs/reference/runtimes.md lists each of them. */
const sharedDifferences = [
  'names the missing opt-in after a TLS alert',
  'explains a TLS alert that asks for a certificate',
]
const differences: Readonly<Record<string, readonly string[]>> = {
  Bun: sharedDifferences,
  Deno: [...sharedDifferences, 'rejects an expired certificate'],
}

for (const [name, runtime] of Object.entries(runtimes)) {
  t.test(`the client passes every cell on ${name}`, { timeout }, async (t) => {
    const supported = await runMatrix(t, await startTestbed(t), { name, command: [...runtime, adapter] })
    const lacking = features.filter((feature) => !hasFeature(supported, feature))
    t.same([supported.recipes, lacking], [recipes, []], 'no cell is left out')
  })

  t.test(`the client passes the connection cases on ${name}`, { timeout }, async (t) => {
    const command = [...runtime, connectionAdapter, client]
    const select = new RegExp(`^(?!(?:${differences[name]?.join('|')})$)`)
    await runConnectionCases(t, await startTestbed(t), { name, command, trustStores, select })
  })
}
