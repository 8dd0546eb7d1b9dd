// Tests the recipes of the S3 page.
import t from 'tap'
import { bucket, pausingUploads, startS3 } from './s3-server.ts'
import type { S3Object } from './s3-server.ts'
import { importS3Recipe, recipeStore, wrongGuards } from './scenarios/s3.ts'
import { failsScenarios, passesScenarios } from './scenarios/scenarios.ts'

t.setTimeout(300_000)

const { s3 } = await startS3(t)
const { guardedGet, guardedPut, publish } = await importS3Recipe()
const objectAt = (Key: unknown): S3Object => ({ Bucket: bucket, Key: String(Key) })
const download = async (object: S3Object): Promise<string> => (await s3.getObject(object)).Body.transformToString()

t.test('the server passes the check of the manual', async (t) => {
  const object = objectAt('conditions')
  await s3.putObject({ ...object, Body: 'first' })
  const { ETag, Body } = await s3.getObject(object)
  await Body.transformToString()
  await s3.putObject({ ...object, Body: 'second', IfMatch: ETag })
  for (const condition of [{ IfNoneMatch: '*' as const }, { IfMatch: ETag }]) {
    await t.rejects(s3.putObject({ ...object, ...condition, Body: 'third' }), {
      name: 'PreconditionFailed',
      $metadata: { httpStatusCode: 412 },
    })
  }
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
