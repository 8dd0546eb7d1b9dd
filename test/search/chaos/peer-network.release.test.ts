import t from 'tap'
import { fromRoot } from '../../support/checkout.ts'
import { runInSandbox, whyNoNamespaces } from './sandbox.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const trial = fromRoot('test/search/chaos/peer-network-trial.ts')

for (const kind of whyNoNamespaces() === null ? ['proxies', 'namespaces'] : ['proxies']) {
  t.test(`${kind}: a member that is cut off finds no leader until the network heals`, async (t) => {
    const directory = temporaryDirectory(t)
    const { signal } = new AbortController()
    t.equal(await runInSandbox([trial, kind, directory], { hasNamespaces: kind === 'namespaces', signal }), 0)
  })
}
