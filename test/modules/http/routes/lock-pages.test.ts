// Tests the pages of a lock's holders and waiters.
import t from 'tap'
import { acquire, get, isProblem, openSession, post, release, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

const session = await openSession(app, { ttlMs: 3_600_000 })
const waiting = { session, waitMs: 3_600_000, pollMs: 0 }
const ownersOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`)

async function readPage(lock: string, query: string) {
  const { body, text } = await get(app, `/v1/locks/${lock}?${query}`)
  const owners = (field: string): string[] =>
    Array.from<{ owner: string }>(Object(body[field])).map(({ owner }) => owner)
  const lists = { holders: owners('holders'), queue: owners('queue'), multiLocks: owners('waitingForSeveral') }
  return { lists, cursor: body.cursor ?? null, bytes: Buffer.byteLength(text) }
}

async function readPages(lock: string, limit: number) {
  let page = await readPage(lock, `limit=${limit}`)
  const pages = [page]
  while (page.cursor !== null) {
    page = await readPage(lock, `limit=${limit}&cursor=${page.cursor}`)
    pages.push(page)
  }
  return pages
}

t.test('the cursor leads to every holder and waiter exactly once', async (t) => {
  const expected = { holders: ownersOf('h', 7), queue: ownersOf('w', 5), multiLocks: ownersOf('m', 9) }
  for (const owner of expected.holders) await acquire(app, 'group', { session, mode: 'shared', owner })
  for (const owner of expected.queue) await acquire(app, 'group', { owner, ...waiting })
  for (const owner of expected.multiLocks)
    await post(app, '/v1/locks/acquire', { locks: ['group', 'b'], owner, ...waiting })

  for (const limit of [1, 2, 3, 9, 1000]) {
    const pages = await readPages('group', limit)
    const all = (list: keyof typeof expected) => pages.flatMap(({ lists }) => lists[list])
    t.same({ holders: all('holders'), queue: all('queue'), multiLocks: all('multiLocks') }, expected)
    t.equal(pages.length, Math.ceil(9 / limit), 'no page is empty')
  }
})

t.test('a waiter that is granted between two pages is listed as a holder', async (t) => {
  const token = tokenOf(await acquire(app, 'moving', { session, owner: 'writer' }))
  for (const owner of ownersOf('r', 3)) await acquire(app, 'moving', { mode: 'shared', owner, ...waiting })
  const first = await readPage('moving', 'limit=1')
  t.match(first.lists, { holders: ['writer'], queue: ['r0'] })

  await release(app, 'moving', { token })
  const second = await readPage('moving', `cursor=${first.cursor}`)
  t.match(second, { lists: { holders: ['r0', 'r1', 'r2'], queue: [] }, cursor: null })
})

t.test('a page of holders with large metadata ends early', async (t) => {
  const metadata = { text: 'é'.repeat(2000) }
  const owners = ownersOf('h', 300)
  await Promise.all(owners.map((owner) => acquire(app, 'large', { session, mode: 'shared', owner, metadata })))
  const pages = await readPages('large', 1000)
  t.same(pages.flatMap(({ lists }) => lists.holders).sort(), owners.sort())
  t.same(
    pages.map(({ bytes }) => bytes < 1_200_000),
    [true, true],
  )
})

t.test('the cursor of another list is rejected', async (t) => {
  const { cursor } = (await get(app, '/v1/locks?limit=1')).body
  isProblem(t, await get(app, `/v1/locks/group?cursor=${cursor}`), 'invalid_request', { field: 'cursor' })
})
