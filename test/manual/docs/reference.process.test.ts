// Checks that the generated pages in docs/reference match the code.
import t from 'tap'
import type { Test } from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pagesFromDeclarations, pagesFromFlags, pagesFromNodes } from '../../../scripts/reference/pages.ts'
import type { Pages } from '../../../scripts/reference/pages.ts'
import { build, root } from '../../support/checkout.ts'

t.setTimeout(300_000)
build()

/** `expected` are parts of the page, so that a generator which loses its input cannot pass after an update. */
function checkPage(t: Test, pages: Pages, name: string, expected: readonly (string | RegExp)[]): void {
  const file = join(root, 'docs/reference', name)
  const generated = pages[name]
  t.equal(readFileSync(file, 'utf8'), generated, `${name} is up to date; npm run docs:reference rewrites it`)
  for (const part of expected) t.match(generated, part)
}

t.test('the HTTP API and metrics pages match running nodes', async (t) => {
  const pages = await pagesFromNodes()
  checkPage(t, pages, 'http-api.md', [
    '### GET /v1/jobs/{lock}',
    '| `Holdfast-Api` | request |',
    '| `holders` | array of [Holder](#holder) |',
    '| `digest` | object or null |',
    '| `locks[].lock` | string, required |',
    '[Common body fields](#common-body-fields): `locks[].token` (required).',
    '| `token` | integer |',
    '`session` (nullable)',
    'Like [Waiter](#waiter), except for the following fields.',
    'Body fields as in [`POST /v1/locks/{lock}/acquire`](#post-v1lockslockacquire): `session`, `ttlMs`, `waitMs`',
    '423 `lock_held`',
    'HTTP/1.1 423 Locked',
  ])
  checkPage(t, pages, 'metrics.md', [
    '| `holdfast_call_queue_seconds` | histogram | `call` |',
    '| `holdfast_certificate_expires_timestamp_seconds` | gauge | `port` |',
    '| `holdfast_peer_connected` | gauge | `peer` |',
  ])
})

t.test('the Node.js API and errors pages match the declarations', async (t) => {
  const pages = pagesFromDeclarations()
  checkPage(t, pages, 'node-api.md', [
    '#### `LockClient.withLock()`',
    '### Function: guardedTransaction',
    '#### `TestCluster.start()`',
    /^\| `waitMs\?` \| `number` \| \w+/m,
    '- From [`CallOptions`](#interface-calloptions): `signal`, `timeoutMs`',
    '- From [`AcquireOptions`](#interface-acquireoptions): every member',
    "type Mode = 'exclusive' | 'permits' | 'shared'",
  ])
  checkPage(t, pages, 'errors.md', [
    '| `outcome_unknown` | 503 |',
    '| `lock_lost` |',
    '| `memory_full` |',
    '| 113 | `not_acquired` |',
  ])
})

t.test('the HTTP API page explains each field that the Node.js API page leaves to it', async (t) => {
  const read = (name: string): string => readFileSync(join(root, 'docs/reference', name), 'utf8')
  const sections = read('http-api.md').split(/^### /m)
  const lists = [...read('node-api.md').matchAll(/^It has these fields of the HTTP API's \[(\w+)\]\S+ (.*)\.$/gm)]
  t.not(lists.length, 0)
  for (const [, object = '', fields = ''] of lists) {
    const section = sections.find((text) => text.startsWith(`${object}\n`)) ?? ''
    const missing = fields.split(', ').filter((field) => !section.includes(field))
    t.same(missing, [], object)
  }
})

t.test('the CLI and configuration pages match the flags', async (t) => {
  const pages = pagesFromFlags()
  checkPage(t, pages, 'cli.md', [
    '## holdfast tls cert',
    '| `--endpoints <list>` |',
    '| `--ttl <duration>` |',
    'As in [`holdfast run`](#holdfast-run): `--ttl <duration>`',
    'HOLDFAST_TOKEN',
  ])
  checkPage(t, pages, 'configuration.md', ['| `--peer-ca` | `HOLDFAST_PEER_CA` |'])
})
