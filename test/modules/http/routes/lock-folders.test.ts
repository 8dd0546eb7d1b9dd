// Tests lock listings that group names into folders.
import t from 'tap'
import { startGuarded } from '../../../support/http/guarded.ts'

const node = await startGuarded(t, { admin: { administer: true }, reader: { read: ['a/b/', 'big/7', 'z'] } })
const ttlMs = 600_000
const top = '\u{10ffff}'
const big = Array.from({ length: 250 }, (_, n) => `big/${n}`)
const names = ['a', 'a/', 'a/1', 'a/b/1', 'a/b/2', `a/${top}${top}x`, 'a0', 'one/only', 'z', ...big]
for (let from = 0; from < names.length; from += 50)
  await node.as('admin').call('POST', '/v1/locks/acquire', { locks: names.slice(from, from + 50), ttlMs })

/** The folders, with their counts, and then the locks of each page. */
async function pages(query: string, user: 'admin' | 'reader' = 'admin', after = ''): Promise<string[][]> {
  const { folders, locks, cursor } = JSON.parse(
    (await node.as(user).get(`/v1/locks?folders=true${query}${after}`)).text,
  )
  const page = [
    ...folders.map(
      (folder: Record<string, string>) => `${folder['prefix']} ${folder['lockCount']}${folder['hasMore'] ? '+' : ''}`,
    ),
    ...locks.map(({ lock }: { lock: string }) => lock),
  ]
  return cursor === null ? [page] : [page, ...(await pages(query, user, `&cursor=${cursor}`))]
}

t.test('names are grouped at the first slash after the prefix, and a lock that is alone stays a lock', async (t) => {
  t.same(await pages(''), [['a/ 5', 'big/ 200+', 'a', 'a0', 'one/only', 'z']])
  t.same(await pages('&prefix=a/'), [['a/b/ 2', 'a/', 'a/1', `a/${top}${top}x`]])
  t.same(await pages('&prefix=b'), [['big/ 200+']])
  t.same(await pages('&prefix=none'), [[]])
})

t.test('pages list every folder and lock once, and have at most 100 entries', async (t) => {
  t.same(await pages('&limit=1'), [['a'], ['a/ 5'], ['a0'], ['big/ 200+'], ['one/only'], ['z']])
  const inside = await pages('&prefix=big/&limit=1000')
  t.same(
    inside.map((page) => page.length),
    [100, 100, 50],
  )
  t.same(inside.flat(), big.toSorted())
})

t.test('folders and their counts include only locks that the caller may read', async (t) => {
  t.same(await pages('', 'reader'), [['a/ 2', 'big/7', 'z']])
  t.same(await pages('&limit=1', 'reader'), [['a/ 2'], ['big/7'], ['z']])
})

t.test('a listing without `folders`, or with `only`, is not grouped', async (t) => {
  for (const query of ['', '?folders=false', '?folders=true&only=contended'])
    t.notOk('folders' in (await node.as('admin').get(`/v1/locks${query}`)).body, query)
})
