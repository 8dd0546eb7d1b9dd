// One of several machines that schedule the same job. Arguments: machine name, job name, time zone, report file,
// and optionally the first backoff in milliseconds.
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { LockClient } from 'holdfast/client'
import { endpoints } from '../endpoints.js'
import { say } from '../processes.js'

const [name, job, timeZone, report, retryMs = 15_000] = process.argv.slice(2)
const client = new LockClient({ endpoints, owner: name, ttlMs: 3000 })

async function writeReport({ run, token, signal }) {
  say({ began: run.name, attempt: run.attempt })
  // The first attempt takes long enough for its machine to be killed.
  await sleep(run.attempt === 1 ? 60_000 : 100, null, { signal })
  appendFileSync(report, `report of ${run.name} by ${name}, token ${token}\n`)
  say({ finished: run.name })
}

// Last night's run was missed, so the catch-up window makes it due immediately.
const when = { cron: '30 2 * * *', timeZone }
// With the default backoff, eight attempts outlast an outage of half an hour.
const options = { maxAttempts: 8, retryMs: Number(retryMs), catchUpMs: 48 * 3_600_000 }
const schedule = client.schedule(job, when, writeReport, options)

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void client.close())
say({ next: schedule.next })
