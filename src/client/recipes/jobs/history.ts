// Follows the recent runs of a job for its scheduler. The cluster lists runs in the order of their last change, so a
// short page is enough whenever it reaches back to a record that was already known.
import { historyRunsMax } from '../../../scheduling/jobs/history.ts'
import type { History } from '../../../scheduling/jobs/history.ts'
import type { JobStatus } from '../../calls/responses.ts'

const shortPage = 3

/** Returns the job's current history. `known` is the previous result, if there is one. */
export async function readHistory(
  read: (limit: number) => Promise<JobStatus>,
  known: History | null,
): Promise<History> {
  const updated = known === null ? null : update(known, await read(shortPage))
  return updated ?? historyOf(await read(historyRunsMax))
}

/** Returns null if the page may lack a change. */
function update(known: History, page: JobStatus): History | null {
  const latest = historyOf(page)
  if (!latest.isPartial) return latest
  const { runs, reopened = [] } = page
  const newest = known.runs.find(({ state }) => state !== 'running')
  if (!runs.some(({ token, state }) => token === newest?.token && state === newest.state)) return null
  const listed = new Set([...runs.map(({ name }) => name), ...reopened])
  const older = known.runs.filter(({ name }) => !listed.has(name))
  if (older.some(({ state }) => state === 'running')) return null
  return {
    runs: [...runs, ...older].slice(0, historyRunsMax),
    reopened: [...reopened, ...(known.reopened ?? []).filter((name) => !listed.has(name))].slice(0, historyRunsMax),
    schedule: page.schedule,
    pause: page.pause,
    isPartial: known.isPartial || runs.length + older.length > historyRunsMax,
  }
}

function historyOf({ runs, reopened, schedule, pause, cursor = null }: JobStatus): History {
  return { runs, reopened, schedule, pause, isPartial: cursor !== null }
}
