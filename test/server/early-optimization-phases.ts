// A program that goes through a node's phases, and prints the thresholds that V8 has in each. It needs its own process,
// because V8's flags are global, and the test runner sets some of them.
import { setImmediate, setTimeout } from 'node:timers/promises'
import { cachedDataVersionTag as hashOfFlags } from 'node:v8'
import { optimizeEarlyWhileCalm } from '../../src/server/early-optimization.ts'

const standardHash = hashOfFlags()
const thresholds = (): string => (hashOfFlags() === standardHash ? 'standard' : 'early')

async function printNextChange(phase: string, pause: () => Promise<void>): Promise<void> {
  const before = thresholds()
  while (thresholds() === before) await pause()
  console.log(`${phase}: ${thresholds()}`)
}

let isReplayed = false
optimizeEarlyWhileCalm(() => isReplayed)
console.log(`replay: ${thresholds()}`)
isReplayed = true
await printNextChange('calm', () => setTimeout(100))
// An event loop with a pending immediate is never idle.
await printNextChange('busy', setImmediate)
await printNextChange('calm', () => setTimeout(100))
