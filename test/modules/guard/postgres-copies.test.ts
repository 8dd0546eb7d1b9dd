// guards/postgres.sql is the source of the guard's SQL. The clients contain copies, because their packages and bundles
// cannot reach that file. UPDATE=1 rewrites the copies.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { postgresGuardSql } from '../../../src/guard/index.ts'
import { root } from '../../support/checkout.ts'

const sql = readFileSync(join(root, 'guards/postgres.sql'), 'utf8')

const copies = {
  'clients/go/guard.sql': sql,
  'clients/python/src/holdfast/guard.sql': sql,
  'src/guard/postgres-script.ts': `// A copy of guards/postgres.sql, as code so that bundlers include it. Edit that file, and then run
// \`UPDATE=1 npm test -- test/modules/guard/postgres-copies.test.ts\`.
export const postgresScript: string = \`${sql}\`
`,
}

for (const [path, text] of Object.entries(copies)) {
  t.test(`${path} is a copy of guards/postgres.sql`, async (t) => {
    if (process.env['UPDATE'] === '1') writeFileSync(join(root, path), text)
    t.equal(readFileSync(join(root, path), 'utf8'), text)
  })
}

t.test('postgresGuardSql returns the text of the file', async (t) => {
  t.equal(postgresGuardSql(), sql)
})

t.test('the SQL contains nothing that a migration tool takes for a placeholder', async (t) => {
  t.notMatch(sql.replaceAll('$guard$', ''), /[$?]|(?<![:\w]):\w/)
})
