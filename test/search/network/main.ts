// `npm test -- network --minutes N` plays fresh seeds until that time has passed, and `--seed N` plays one again.
// README.md describes the histories and the other flags.
import { runInSandbox, whyNoNamespaces } from '../chaos/sandbox.ts'
import { fromRoot } from '../../support/checkout.ts'

const obstacle = whyNoNamespaces()
if (obstacle !== null) {
  console.error(`The network histories need Linux namespaces and nftables: ${obstacle}`)
  process.exit(2)
}

const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupt.abort())
const search = [fromRoot('test/search/network/search.ts'), ...process.argv.slice(2)]
process.exitCode = await runInSandbox(search, { hasNamespaces: true, signal: interrupt.signal })
