// The work of the Node.js recipe. ../ledger.ts describes what it records.
import { once } from 'node:events'
import { appendFileSync, existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

export const pool = {
  hasEnded: false,
  async end() {
    this.hasEnded = true
  },
}

function record(event, subject) {
  if (pool.hasEnded) throw new Error('the pool was closed before the work had ended')
  appendFileSync('ledger', `${process.env.REPLICA} ${event} ${subject}\n`)
}

export async function report({ run, signal }) {
  record('started', run.name)
  while (existsSync('hold') && !signal.aborted) await sleep(100)
  record(signal.aborted ? 'interrupted' : 'finished', run.name)
}

export async function consume({ partition, signal }) {
  record('took', partition)
  if (!signal.aborted) await once(signal, 'abort')
  await sleep(200)
  record('left', partition)
}
