// Tunes V8 for a search. A search runs thousands of functions equally often, and Node.js 20 spends more time on optimizing them
// than on running them for the first minute. Later optimization and less inlining halve that time. Later releases have a faster compiler for this.
import { setFlagsFromString } from 'node:v8'

export function shortenWarmUp(): void {
  if (!process.version.startsWith('v20.')) return
  setFlagsFromString('--interrupt-budget=600000')
  setFlagsFromString('--max-inlined-bytecode-size-cumulative=60')
}
