// Fills the job table of a real cluster, follows the advice of the error, and watches `status` and the log.
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { forEachConcurrently } from '../../../src/cli/common/concurrency.ts'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.setTimeout(600_000)

t.test('a full job table is announced, and one command empties it', async (t) => {
  const node = (await ProcessCluster.prepare(t, 1)).node('n1')
  node.start({})
  await node.ready()
  const run = (...words: string[]) => holdfast(t, words, environmentFor(node.url))
  await using client = new LockClient({ endpoints: [node.url], timeoutMs: 60_000 })
  const sendMails = (from: number, to: number) =>
    forEachConcurrently(
      Array.from({ length: to - from }, (_, index) => from + index),
      async (id) => void (await client.once(`mail/${id}`, 'send', () => {})),
    )
  const backUp = () => run('run', '--once', 'today', 'backup', '--', 'true')

  await sendMails(0, 7999)
  t.match(await run('status'), { code: 0, err: /^$/ })
  await sendMails(7999, 10_000)
  t.match(await run('status'), {
    code: 0,
    err: /^holdfast: 100% of the limit of 10000 jobs is in use\. .*forget-jobs.*\n$/,
  })
  await t.resolves(until('the log warns', async () => /80% of the allowed jobs are in use/.test(node.log)))
  t.match(await backUp(), { code: 117, err: /contain the ID of an item/ })

  t.match(await run('forget-jobs', 'mail/'), { code: 112, err: /--older-than/ })
  t.match(await run('forget-jobs', '', '--older-than', '0'), { code: 112 })
  t.match(await run('forget-jobs', 'mial/', '--older-than', '0'), { code: 0, err: /no job starts with mial/ })
  t.match(await run('forget-jobs', 'mail/', '--older-than', '1d'), { out: 'forgot 0 jobs\n', err: /spared 10000 jobs/ })
  t.match(await run('forget-jobs', 'mail/9999', '--older-than', '0', '--dry-run'), { out: /^mail\/9999\n$/ })
  t.match(await run('forget-jobs', 'mail/', '--older-than', '0'), { code: 0, out: 'forgot 10000 jobs\n' })
  t.match(await backUp(), { code: 0 })
  t.match(await run('status'), { code: 0, err: /^$/ })
})
