// A program that goes through a node's phases, and prints the thresholds that V8 has in each. It needs its own process,
// because V8's flags are global.
import { setImmediate, setTimeout } from 'node:timers/promises'
import { cachedDataVersionTag as hashOfFlags, setFlagsFromString } from 'node:v8'
import { optimizationThresholds, optimizeEarlyWhileCalm } from '../../../src/server/early-optimization.ts'

// The hash never returns to the value that it had before the first change of a flag.
for (const { flag, early, standard } of optimizationThresholds(process.versions.v8)) {
  setFlagsFromString(`${flag}=${early}`)
  setFlagsFromString(`${flag}=${standard}`)
}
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
