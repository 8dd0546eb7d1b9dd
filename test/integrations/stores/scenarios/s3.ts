// The stores of the scenarios for S3: the printed recipe, and plausible wrong guards.
import type { Fence } from '../../../../src/guard/index.ts'
import { importCode, recipeCode, replaceIn } from '../copied-code.ts'
import { bucket, pausingUploads } from '../s3-server.ts'
import type { S3Object, S3Objects } from '../s3-server.ts'
import type { Store, WrongGuard } from './scenarios.ts'
import { counterId } from './transactional-store.ts'

export interface S3Recipe {
  guardedGet(s3: S3Objects, object: S3Object, token: number): Promise<unknown>
  guardedPut(s3: S3Objects, object: S3Object, token: number, value: unknown): Promise<unknown>
  checkConditionalWrites(s3: S3Objects, object: S3Object): Promise<void>
  publish(s3: S3Objects, object: S3Object, token: number, data: string): Promise<void>
}

const printed = ['Recipe', 'Check your SDK and server', 'Large data']
  .map((heading) => recipeCode('s3', { heading, language: 'js' }))
  .join('')

export async function importS3Recipe(code = printed): Promise<S3Recipe> {
  return (await importCode(code)) as S3Recipe
}

const objectOf = (fence: Fence): S3Object => ({ Bucket: bucket, Key: counterId(fence) })

export async function recipeStore(s3: S3Objects, code?: string): Promise<Store> {
  const recipe = await importS3Recipe(code)
  return {
    read: async (fence) => (await recipe.guardedGet(s3, objectOf(fence), fence.token)) as number | null,
    write: async (fence, value, pause) => {
      await recipe.guardedPut(pausingUploads(s3, pause), objectOf(fence), fence.token, value)
    },
  }
}

export function wrongGuards(s3: S3Objects): WrongGuard[] {
  const changed = (original: string, replacement: string) => () =>
    recipeStore(s3, replaceIn(printed, original, replacement))
  return [
    {
      flaw: 'checks only writes',
      open: changed('token === stored.token && ', ''),
      caughtBy: ['a pause after the check loses no update', /the counter is 1, not 2/],
    },
    {
      flaw: 'keeps the token in metadata',
      open: () => metadataStore(s3),
      caughtBy: ['a pause after the check loses no update', /the counter is 1, not 2/],
    },
    {
      flaw: 'deletes the object',
      open: () => metadataStore(s3),
      caughtBy: ['deleting the data keeps the token', /a former holder was accepted/],
    },
    {
      flaw: 'writes without a condition',
      open: changed('...condition, ', ''),
      caughtBy: ['an endless pause does not block the next holder', /a former holder was accepted/],
    },
    {
      flaw: 'does not validate tokens',
      open: changed('!Number.isSafeInteger(token) || token < 1', 'false'),
      caughtBy: ['invalid tokens are rejected', /an invalid token was accepted/],
    },
  ]
}

function metadataStore(s3: S3Objects): Store {
  async function update(client: S3Objects, fence: Fence, value?: number): Promise<number> {
    const object = objectOf(fence)
    const found = await client.getObject(object).catch((error: Error) => {
      if (error.name !== 'NoSuchKey') throw error
    })
    const stored = await found?.Body.transformToString()
    if (fence.token < Number(found?.Metadata['token'])) throw new Error('LK412')
    const Body = String(value ?? stored)
    const condition = found ? { IfMatch: found.ETag } : { IfNoneMatch: '*' as const }
    await client.putObject({ ...object, ...condition, Body, Metadata: { token: String(fence.token) } })
    return Number(Body)
  }
  return {
    read: (fence) => update(s3, fence),
    write: async (fence, value, pause) => {
      await (value === null ? s3.deleteObject(objectOf(fence)) : update(pausingUploads(s3, pause), fence, value))
    },
  }
}
