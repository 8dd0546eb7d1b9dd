// The id of a request: from the body, from the header `Idempotency-Key`, or made here if the client gave none.
import { asRequestId } from '../base/ids.ts'
import type { RequestId } from '../base/ids.ts'
import { limits } from '../api/limits.ts'
import { InvalidRequest } from './problem.ts'
import { uniqueId } from '../base/unique-id.ts'

const header = 'Idempotency-Key'

/**
 * `isAlone`: there is no session to keep the ids of different callers apart, so the id must be long enough to be
 * random. Otherwise two cron jobs that both send "nightly" would get the same grant (H22). Throws InvalidRequest.
 */
export function requestIdOf(
  key: string | string[] | undefined,
  inBody: string | undefined,
  { isAlone }: { isAlone: boolean },
): RequestId {
  const inHeader = key === undefined ? undefined : keyOf(key)
  if (inHeader !== undefined && inBody !== undefined && inHeader !== inBody) {
    throw new InvalidRequest(header, 'differs from requestId in the body')
  }
  const given = inHeader ?? inBody
  if (given === undefined) return asRequestId(`r-${uniqueId()}`)
  if (isAlone && given.length < limits.requestIdAloneMin) {
    const field = inBody === undefined ? header : 'requestId'
    throw new InvalidRequest(
      field,
      `must have at least ${limits.requestIdAloneMin} characters when there is no session: make it random`,
    )
  }
  return asRequestId(given)
}

/** The quotes of the structured header are optional. */
function keyOf(value: string | string[]): string {
  const text = Array.isArray(value) ? value.join(', ') : value
  const key = /^"(.*)"$/.exec(text)?.[1] ?? text
  if (!/^[A-Za-z0-9._:-]{1,128}$/.test(key)) {
    throw new InvalidRequest(header, 'must be 1 to 128 characters of A-Z a-z 0-9 . _ : -, with or without quotes')
  }
  return key
}
