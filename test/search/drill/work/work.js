// The work of the Node.js recipe. ../ledger.ts describes what it records.
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { currentWork, record } from './app.js'
import { bill } from './billing.js'

export { pool } from './app.js'

const stallFile = `stall-${process.env.REPLICA}`

function execute(held, invoice = randomUUID()) {
  return currentWork.run(`${invoice} ${held.lock.name} ${held.token}`, async () => {
    record('started')
    while (held.run && existsSync('hold')) {
      if (held.signal.aborted) return record('interrupted')
      await sleep(100)
    }
    if (existsSync(stallFile)) record('stalled')
    while (existsSync(stallFile)) await sleep(100)
    try {
      await bill(held, invoice)
    } catch (error) {
      if (error.code === 'token_stale') record('rejected')
      record('failed')
      throw error
    }
    return record('finished')
  })
}

export function report(held) {
  return execute(held, held.run.name)
}

export async function consume(held) {
  while (!held.signal.aborted) {
    await execute(held)
    await sleep(700, null, { signal: held.signal })
  }
}

async function serveRequests(client) {
  for (;;) {
    try {
      await client.withLock(`${process.env.APP}/section`, (held) => execute(held))
    } catch (error) {
      if (error.code === 'closed') return
      console.error(error.message)
    }
    await sleep(700)
  }
}

export function startOtherWork(client) {
  if (!process.env.YEARLY) return
  client.schedule(`${process.env.APP}/yearly`, process.env.YEARLY, report, { catchUpMs: 3_600_000 })
  void client.lead(`${process.env.APP}/leader`, consume)
  void serveRequests(client)
}
