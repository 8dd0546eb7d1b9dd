import { readFileSync } from 'node:fs'
import t from 'tap'
import { built } from '../support/checkout.ts'
import { read } from '../support/sources.ts'

t.test("the node's bundle has msgpackr without the native extractor, whose strings retain their input", async (t) => {
  const bundle = readFileSync(built('bundled/node/start.js'), 'utf8')
  t.ok(bundle.includes('unpackMultiple'))
  t.same(bundle.match(/require\("msgpackr[^"]*"\)/g), null)
})

t.test(
  "the node's bundle has no development package, so it is the same before and after they are installed",
  async (t) => {
    const { sources }: { sources: string[] } = JSON.parse(readFileSync(built('bundled/node/start.js.map'), 'utf8'))
    const bundled = new Set(
      sources.flatMap((source) => /node_modules\/(?:.*node_modules\/)?(?:@[^/]+\/)?[^/]+/.exec(source) ?? []),
    )
    const { packages } = JSON.parse(read('package-lock.json'))
    t.ok(bundled.has('node_modules/msgpackr'))
    t.same(
      [...bundled].filter((path) => packages[path]?.dev === true),
      [],
    )
  },
)
