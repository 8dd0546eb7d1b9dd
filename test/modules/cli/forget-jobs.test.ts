// Tests which jobs `holdfast forget-jobs` deletes, also while clients use them.
import t from 'tap'
import { forgetJobs } from '../../../src/cli/commands/forget-jobs.ts'
import type { ForgetFlags } from '../../../src/cli/commands/forget-jobs.ts'
import { Cluster } from '../../../src/cli/common/connection.ts'
import { HoldfastError } from '../../../src/client/types/errors.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { callCluster } from '../../support/processes/http-client.ts'

const cluster = await TestCluster.start({ nodes: 1 })
const connection = new Cluster({ endpoints: cluster.endpoints, timeout: 60_000, json: false })
t.teardown(async () => {
  await connection[Symbol.asyncDispose]()
  await cluster.stop()
})
const { operations } = connection

const post = async (job: string, verb: string, body: object) =>
  JSON.parse((await callCluster(`${cluster.endpoints[0]}/v1/locks/${encodeURIComponent(job)}/${verb}`, { body })).text)
const begin = async (job: string, once: string, keep = false): Promise<number> =>
  (await post(job, 'acquire', { once, keep, ttlMs: 600_000 })).token
const run = async (job: string, once: string, { keep = false, outcome = 'done' } = {}) =>
  post(job, 'release', { token: await begin(job, once, keep), outcome })
const left = async (prefix: string) => (await operations.jobs({ prefix })).jobs.map(({ job }) => job)
const runsOf = async (job: string) => (await operations.job(job, {})).runs.map(({ name }) => name)

type Hooks = Partial<Record<'job' | 'forgetRuns', () => Promise<unknown>>>

/** Each hook runs before the calls with its name. By default, no run is too recent, whatever the node's clock says. */
function forget(prefix: string, flags: Partial<ForgetFlags> = {}, hooks: Hooks = {}) {
  return forgetJobs(
    {
      jobs: (page) => operations.jobs(page),
      job: async (...args) => (await hooks.job?.(), operations.job(...args)),
      forgetRuns: async (target) => (await hooks.forgetRuns?.(), operations.forgetRuns(target)),
    },
    prefix,
    { olderThan: -600_000, includeFailed: false, dryRun: false, ...flags },
  )
}

t.test('only finished jobs with the prefix and the age are deleted, and none by a dry run', async (t) => {
  await run('other', 'send')
  for (const job of ['done', 'scheduled', 'running', 'awaited']) await run(`a/${job}`, 'send')
  for (const job of ['dated', 'reopened']) await run(`a/${job}`, '2026-12-24')
  await run('a/kept', 'migrate', { keep: true })
  await run('a/failed', 'first', { outcome: 'failed' })
  for (const job of ['kept', 'failed', 'done']) await run(`a/${job}`, 'latest')
  await operations.announceSchedule('a/scheduled', { dueAt: Date.now() })
  await operations.forgetRuns({ job: 'a/reopened', run: '2026-12-24' })
  await begin('a/running', 'next')
  await post('a/awaited', 'acquire', { ttlMs: 600_000 })
  await post('a/awaited', 'acquire', { once: 'next', ttlMs: 600_000, waitMs: 600_000, pollMs: 0 })
  const all = await left('')

  t.same(await forget('a/', { olderThan: 3_600_000 }), { jobs: [], spared: { scheduled: 1, active: 3, recent: 4 } })
  const expected = { jobs: ['a/dated', 'a/done'], spared: { scheduled: 1, kept: 1, active: 3, failed: 1 } }
  t.same(await forget('a/', { dryRun: true }), expected)
  t.same(await left(''), all)
  t.same(await forget('a/'), expected)
  t.match(await forget('a/', { includeFailed: true }), { jobs: ['a/failed'] })
  t.same(await left(''), ['a/awaited', 'a/kept', 'a/reopened', 'a/running', 'a/scheduled', 'other'])
})

t.test('a job that gets a kept run after the listing is spared', async (t) => {
  await run('b', '2026-12-24')
  const cleanup = await forget('b', {}, { job: () => run('b', 'migrate', { keep: true }) })
  t.same([cleanup, await runsOf('b')], [{ jobs: [], spared: { kept: 1 } }, ['migrate', '2026-12-24']])
})

t.test('a run that ends, or a schedule that is announced, just before the deletion stays', async (t) => {
  await run('c', 'send')
  const forgetRuns = async () => {
    await run('c', 'migrate', { keep: true })
    await operations.announceSchedule('c', { dueAt: Date.now() })
  }
  await forget('c', {}, { forgetRuns })
  t.match(await operations.job('c', {}), { runs: [{ name: 'migrate' }], schedule: Object })
})

t.test(
  'in a job with dated runs, a run that has begun stays, and the loss of one that has ended is an error',
  async (t) => {
    await run('d', '2026-12-24')
    await forget('d', {}, { forgetRuns: () => begin('d', '2026-12-25') })
    t.same(await runsOf('d'), ['2026-12-25'])
    await run('e', '2026-12-24')
    await t.rejects(forget('e', {}, { forgetRuns: () => run('e', '2026-12-25') }), {
      ending: 'refused',
      message: /a new run of job e ended/,
    })
  },
)

t.test('a job is checked again after its deletion was rejected as overloaded', async (t) => {
  await run('f', '2026-12-24')
  const forgetRuns = async () => {
    await begin('f', '2026-12-25')
    throw new HoldfastError('overloaded', 'overloaded')
  }
  t.same(await forget('f', {}, { forgetRuns }), { jobs: [], spared: { active: 1 } })
})
