// Runs an exploration in a child process, and reports its result or the reason why the process died.
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { fromRoot } from '../../support/checkout.ts'
import type { Report } from './search.ts'
import type { ExplorationRequest, ProgressMessage } from './walker.ts'

export interface Exploration {
  readonly walker: ChildProcess
  /** Rejects if the process exits before the exploration finishes. */
  readonly report: Promise<Report>
}

export function startExploration(request: ExplorationRequest, onProgress: (soFar: Report) => void): Exploration {
  const walker = fork(fromRoot('test/search/explore/walker.ts'))
  const report = new Promise<Report>((resolve, reject) => {
    let last: ProgressMessage | null = null
    walker.on('message', (word: ProgressMessage) => {
      last = word
      onProgress(word.report)
    })
    walker.on('error', reject)
    walker.on('exit', (code, signal) => {
      if (last?.isLast === true) resolve(last.report)
      else reject(new Error(`ended by ${signal ?? `code ${code}`} after ${last?.report.states ?? 0} states`))
    })
  })
  walker.send(request)
  return { walker, report }
}
