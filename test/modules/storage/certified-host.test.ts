import t from 'tap'
import { readCertifiedHost, storeCertifiedHost } from '../../../src/storage/certified-host.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.test('the certified host is kept until another replaces it, also through a start without one', async (t) => {
  const directory = temporaryDirectory(t)
  const stored = []
  for (const host of [null, 'a.example', null, 'b.example']) {
    await storeCertifiedHost(directory, host)
    stored.push(await readCertifiedHost(directory))
  }
  t.same(stored, [null, 'a.example', 'a.example', 'b.example'])
})
