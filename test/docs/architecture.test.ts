// Checks that the functions in ARCHITECTURE.md's request walkthrough exist in the files that it names.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'

const page = readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8')

t.test('every function on the request path exists in the file that ARCHITECTURE.md names', async (t) => {
  const named = [...page.matchAll(/`(src\/[\w/-]+\.ts)`((?:,? `\w+`)+)/g)].flatMap(([, file = '', names = '']) =>
    [...names.matchAll(/\w+/g)].map(([name]) => ({ file, name })),
  )
  t.ok(named.length > 20, 'functions were found')
  t.same(
    named.filter(
      ({ file, name }) =>
        !new RegExp(`^((export )?(async )?function|  (get )?)\\s*${name}\\b[(<]`, 'm').test(source(file)),
    ),
    [],
  )
})

function source(file: string): string {
  return readFileSync(join(root, file), 'utf8')
}
