// The building blocks of an operation that consists of other operations.
import { ProblemError } from '../core/rejections.ts'
import type { Input, Responder } from '../core/responder.ts'
import type { Call, Operation } from './operation.ts'

/**
 * Makes a call as the same caller, so that validation, permissions, quotas, metrics and the work window apply to it.
 * Resolves with the body of its response, or rejects with a ProblemError. A grant counts as delivered.
 */
export function relay<Body>(
  { auth, backend, isFromLibrary }: Call,
  target: Operation,
  { params = {}, query = {}, body }: Partial<Pick<Input, 'params' | 'query' | 'body'>>,
): Promise<Body> {
  return new Promise((resolve, reject) => {
    const responder: Responder = {
      isOpen: true,
      hasFailed: false,
      whenGone: () => {},
      queued: () => {},
      respond: (result) =>
        'problem' in result ? reject(new ProblemError(result.problem)) : resolve(result.body as Body),
      fail: reject,
      openStream: () => {
        throw new Error('a relayed call has no stream')
      },
    }
    backend.run(target, auth.caller, { params, query, body, isFromLibrary }, responder)
  })
}

/** Counts `work` as one of the caller's reads until it has ended. Rejects with a ProblemError if there is no room. */
export async function asRead<Result>({ auth, backend }: Call, work: () => Promise<Result>): Promise<Result> {
  const problem = backend.reads.admit(auth)
  if (problem !== null) throw new ProblemError(problem)
  try {
    return await work()
  } finally {
    backend.reads.pools.reads.add(auth.identity, -1)
  }
}
