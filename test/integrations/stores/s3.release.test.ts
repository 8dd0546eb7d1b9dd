// Tests the recipes of the S3 page.
import t from 'tap'
import { bucket, connectS3, pausingUploads, startS3 } from './s3-server.ts'
import type { S3Object, S3Objects } from './s3-server.ts'
import { importS3Recipe, recipeStore, wrongGuards } from './scenarios/s3.ts'
import { failsScenarios, passesScenarios } from './scenarios/scenarios.ts'
import { StorePage } from './store-page.ts'

t.setTimeout(300_000)

const { s3, port } = await startS3(t)
const page = new StorePage('docs/guides/fencing/s3.md')
const printed = page.next('guardedGet') + page.next('checkConditionalWrites') + page.next('publish')
const { guardedGet, guardedPut, checkConditionalWrites, publish } = await importS3Recipe(printed)
const objectAt = (Key: unknown): S3Object => ({ Bucket: bucket, Key: String(Key) })
const download = async (object: S3Object): Promise<string> => (await s3.getObject(object)).Body.transformToString()

t.test('the page has no other statement', async (t) => t.same(page.remaining, []))

/** Lets a successor write between the download and the upload of a former holder, and returns the stored value. */
async function valueAfterPause(client: S3Objects, object: S3Object): Promise<unknown> {
  await guardedPut(client, object, 33, 'first')
  const paused = pausingUploads(client, async () => void (await guardedPut(client, object, 34, 'successor')))
  await Promise.allSettled([guardedPut(paused, object, 33, 'former')])
  return guardedGet(client, object, 34)
}

t.test('the current and the oldest permitted SDK pass the check, and keep a former holder out', async (t) => {
  for (const [name, client] of Object.entries({ current: s3, oldest: connectS3(t, port, '3.700') })) {
    const object = objectAt(name)
    t.equal(await valueAfterPause(client, object), 'successor')
    await t.resolves(checkConditionalWrites(client, object))
    await t.resolves(Promise.all([1, 2, 3].map(() => checkConditionalWrites(client, object))), 'replicas start at once')
    t.equal(await guardedGet(client, object, 34), 'successor', 'the check leaves the guarded object alone')
  }
})

t.test('the check fails with the SDK before that, which lets a former holder overwrite its successor', async (t) => {
  const client = connectS3(t, port, '3.699')
  const object = objectAt('too-old')
  t.equal(await valueAfterPause(client, object), 'former')
  await t.rejects(checkConditionalWrites(client, object), /ignores IfMatch/)
})

t.test('the check fails if the conditions are lost, and does not take another error for a rejection', async (t) => {
  const object = objectAt('proxied')
  const forgetful: S3Objects = {
    ...pausingUploads(s3),
    putObject: ({ Bucket, Key, Body }) => s3.putObject({ Bucket, Key, Body }),
  }
  await t.rejects(checkConditionalWrites(forgetful, object), /ignores IfNoneMatch/)
  let uploads = 0
  const failing = pausingUploads(s3, async () => {
    if (++uploads > 1) throw new Error('the connection broke')
  })
  await t.rejects(checkConditionalWrites(failing, object), /the connection broke/)
})

t.test('the recipe passes the scenarios', async (t) => passesScenarios(t, () => recipeStore(s3)))
t.test('wrong guards fail them', async (t) => failsScenarios(t, wrongGuards(s3)))

t.test("only a holder's first read writes", async (t) => {
  const object = objectAt('reads')
  await guardedPut(s3, object, 33, { orders: [17] })
  let uploads = 0
  const counting = pausingUploads(s3, async () => void uploads++)
  for (let read = 0; read < 3; read++) t.same(await guardedGet(counting, object, 34), { orders: [17] })
  t.equal(uploads, 1)
})

t.test("a former holder's write between the holder's download and upload does not reject the holder", async (t) => {
  const object = objectAt('conflict')
  await guardedPut(s3, object, 33, 'first')
  let formerWrite: Promise<unknown> | undefined
  const interrupted = pausingUploads(s3, async () => {
    formerWrite ??= guardedPut(s3, object, 33, 'second')
    await formerWrite
  })
  t.equal(await guardedGet(interrupted, object, 34), 'second')
})

t.test('an object without a token is not overwritten', async (t) => {
  const object = objectAt('foreign')
  for (const Body of ['{"orders":[17]}', 'null', '{"token":"secret"}', 'not JSON', '']) {
    await s3.putObject({ ...object, Body })
    await t.rejects(guardedPut(s3, object, 34, 'value'), /LK500: foreign holds no fencing token|JSON/, Body)
    t.equal(await download(object), Body)
  }
})

t.test('a former holder can neither publish large data nor replace it', async (t) => {
  const object = objectAt('report')
  const report = 'x'.repeat(5_000_000)
  await publish(s3, object, 33, 'first')
  await publish(s3, object, 34, report)
  await t.rejects(publish(s3, object, 33, 'late'), /LK412/)
  t.ok((await download(objectAt(await guardedGet(s3, object, 34)))) === report)
})
