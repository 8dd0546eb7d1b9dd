// What the Node.js transaction imports. ../ledger.ts describes the records and the states of the price service.
import { AsyncLocalStorage } from 'node:async_hooks'
import { appendFileSync, existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'

export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL }).on('error', console.error)
export const currentWork = new AsyncLocalStorage()

export function record(event) {
  appendFileSync('ledger', `${process.env.REPLICA} ${event} ${currentWork.getStore()} ${Date.now()}\n`)
}

export async function fetchPrice(_invoice, signal) {
  do {
    record('waiting')
    await sleep(300, null, existsSync('stuck') ? {} : { signal })
  } while (existsSync('slow') || existsSync('stuck'))
  if (existsSync('failing')) throw new Error('the price service has failed')
  return 10
}
