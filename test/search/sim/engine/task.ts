// Coroutines on virtual time: a task is a generator that yields what it waits for. Unlike a promise, it resumes
// synchronously within the awaited event, so a run depends only on its seed.
import type { Timeline } from './timeline.ts'
import { HarnessError } from '../../../support/harness-error.ts'

/** Receives the function that resumes the task. It must call that function exactly once, and not synchronously. */
export type Wait = (resume: () => void) => void
export type Task<Result = void> = Generator<Wait, Result, undefined>

/** Runs `task` until it waits, and resumes it whenever what it waits for has happened. */
export function start(task: Task<unknown>, finished: () => void = () => {}): void {
  const next = task.next()
  if (next.done === true) finished()
  else next.value(() => start(task, finished))
}

export function* sleep(timeline: Timeline, ms: number): Task {
  yield (resume) => timeline.after(ms, resume)
}

/** Waits for the value that `begin` passes to its argument. Later values are ignored. */
export function* wait<Value>(begin: (settle: (value: Value) => void) => void): Task<Value> {
  const settled: Value[] = []
  yield (resume) =>
    begin((value) => {
      if (settled.length > 0) return
      settled.push(value)
      resume()
    })
  const [value] = settled
  if (settled.length === 0) throw new HarnessError('a task was resumed without the value that it waited for')
  return value as Value
}
