import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'
import { startOneMember } from '../http/one-member.ts'
import { writeReference } from './reference.ts'

const page = join(root, 'docs/reference/http-api.md')

t.test('docs/reference/http-api.md is up to date with the schemas', async (t) => {
  await using member = await startOneMember()
  const { body } = await member.app.inject({ url: '/openapi.json' })
  const written = writeReference(JSON.parse(body))
  if (process.env['UPDATE'] === '1') writeFileSync(page, written)
  t.equal(readFileSync(page, 'utf8'), written, 'UPDATE=1 rewrites it')
  t.match(written, '### POST /v1/locks/{lock}/acquire')
  t.match(written, '`outcome_unknown`')
  t.match(written, '| `lock_lost` | The lock is lost')
  t.match(written, '| `holdfast run <name> -- <command>')
  t.match(
    written,
    'differences: integer } or null',
    'a field that may be null says so, also when it has fields of its own',
  )
  t.match(written, '| 113 | somebody else held the lock')
})
