import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../support/checkout.ts'

t.test("the node's bundle has msgpackr without the native extractor, whose strings retain their input", async (t) => {
  const bundle = readFileSync(join(root, 'build/bundled/node/start.js'), 'utf8')
  t.ok(bundle.includes('unpackMultiple'))
  t.same(bundle.match(/require\("msgpackr[^"]*"\)/g), null)
})
