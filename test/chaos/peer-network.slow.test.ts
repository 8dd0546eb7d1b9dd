import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { compiled } from '../support/compiled.ts'
import { runInSandbox, whyNoNamespaces } from './sandbox.ts'

const trial = compiled('test/chaos/peer-network-trial.js')

for (const kind of whyNoNamespaces() === null ? ['proxies', 'namespaces'] : ['proxies']) {
  t.test(`${kind}: a member that is cut off finds no leader until the network heals`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'holdfast-test-'))
    t.teardown(() => rmSync(directory, { recursive: true, force: true }))
    const { signal } = new AbortController()
    t.equal(await runInSandbox([trial, kind, directory], { hasNamespaces: kind === 'namespaces', signal }), 0)
  })
}
