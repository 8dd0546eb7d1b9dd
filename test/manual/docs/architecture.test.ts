// Checks that the functions that ARCHITECTURE.md and CONTRIBUTING.md name exist in the files that they name.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'

const pages = source('ARCHITECTURE.md') + source('CONTRIBUTING.md')

t.test('every function that the guides to the source name exists in its file', async (t) => {
  const named = [...pages.matchAll(/`(src\/[\w/-]+\.ts)`((?:,? `\w+`)+)/g)].flatMap(([, file = '', names = '']) =>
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
