// Checks that the generated pages in docs/reference match the code. With UPDATE=1 it rewrites them.
import t from 'tap'
import type { Test } from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/checkout.ts'
import { cliPage } from './reference/cli.ts'
import { configurationPage } from './reference/configuration.ts'
import { Declarations } from './reference/declarations.ts'
import { errorsPage } from './reference/errors.ts'
import { httpApiPage } from './reference/http-api.ts'
import { recordExamples } from './reference/http-examples.ts'
import { metricsPage, scrapeProcess } from './reference/metrics.ts'
import { nodeApiPage } from './reference/node-api.ts'

t.setTimeout(300_000)

/** `expected` are parts of the page, so that a generator which loses its input cannot pass after an update. */
function checkPage(t: Test, name: string, generated: string, expected: readonly (string | RegExp)[]): void {
  const file = join(root, 'docs/reference', name)
  if (process.env['UPDATE'] === '1') writeFileSync(file, generated)
  t.equal(readFileSync(file, 'utf8'), generated, `${name} is up to date; UPDATE=1 rewrites it`)
  for (const part of expected) t.match(generated, part)
}

t.test('the HTTP API and metrics pages match running nodes', async (t) => {
  const [recording, scraped] = await Promise.all([recordExamples(), scrapeProcess(t)])
  checkPage(t, 'http-api.md', httpApiPage(recording), [
    '### GET /v1/jobs/{lock}',
    '| `Holdfast-Api` | request |',
    '| `holders` | array of [Holder](#holder) |',
    '| `digest` | object or null |',
    '| `locks[].lock` | string, required |',
    '[Common body fields](#common-body-fields): `locks[].token`.',
    '| `token` | integer, required |',
    'Like [Waiter](#waiter), except for the following fields.',
    'As in [`POST /v1/locks/{lock}/acquire`](#post-v1lockslockacquire): `session`, `ttlMs`, `waitMs`',
    '423 `lock_held`',
    'HTTP/1.1 423 Locked',
  ])
  checkPage(t, 'metrics.md', metricsPage([recording.metrics, scraped]), [
    '| `holdfast_call_queue_seconds` | histogram | `call` |',
    '| `holdfast_certificate_expires_timestamp_seconds` | gauge | `port` |',
    '| `holdfast_peer_connected` | gauge | `peer` |',
  ])
})

t.test('the Node.js API and errors pages match the declarations', async (t) => {
  using declarations = new Declarations()
  checkPage(t, 'node-api.md', nodeApiPage(declarations), [
    '#### `LockClient.withLock()`',
    '### Function: guardedTransaction',
    '#### `TestCluster.start()`',
    /^\| `waitMs\?` \| `number` \| \w+/m,
    '- From [`CallOptions`](#interface-calloptions): `signal`, `timeoutMs`',
    '- From [`AcquireOptions`](#interface-acquireoptions): every member',
    "type Mode = 'exclusive' | 'permits' | 'shared'",
  ])
  checkPage(t, 'errors.md', errorsPage(declarations), [
    '| `outcome_unknown` | 503 |',
    '| `lock_lost` |',
    '| `memory_full` |',
    '| 113 | `not_acquired` |',
  ])
})

t.test('the CLI and configuration pages match the flags', async (t) => {
  checkPage(t, 'cli.md', cliPage(), [
    '## holdfast tls cert',
    '| `--endpoints <list>` |',
    '| `--ttl <duration>` |',
    'These flags work as in [`holdfast run`](#holdfast-run): `--ttl <duration>`',
    'HOLDFAST_TOKEN',
  ])
  checkPage(t, 'configuration.md', configurationPage(), ['| `--peer-ca` | `HOLDFAST_PEER_CA` |'])
})
