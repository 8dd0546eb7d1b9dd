// Preloaded into the CLI, whose short timeouts would otherwise expire during a stall of the whole machine, before the node
// could respond. A short timer that becomes due during a stall, or just after it, starts again. It is CommonJS,
// because an ES module would slow every command by starting their loader.
const { syncBuiltinESMExports } = require('node:module')
const timers = require('node:timers')
const { isMainThread } = require('node:worker_threads')

const stallMinMs = 1000
/** The time that a node gets to respond after a stall. */
const recoveryMs = 1000
/** Longer timers outlast a stall, or schedule renewals, which must not be postponed. */
const shortMaxMs = 4000

let checkedAt = performance.now()
let resumedAt = -Infinity

function hasJustResumed() {
  const now = performance.now()
  if (now - checkedAt >= stallMinMs) resumedAt = now
  checkedAt = now
  return now - resumedAt < recoveryMs
}

const { setTimeout } = timers

function setTolerantTimeout(fire, ms = 0, ...args) {
  const timer = setTimeout(() => (ms <= shortMaxMs && hasJustResumed() ? timer.refresh() : fire(...args)), ms)
  return timer
}

if (isMainThread) {
  setInterval(hasJustResumed, stallMinMs / 4).unref()
  Object.assign(timers, { setTimeout: setTolerantTimeout })
  syncBuiltinESMExports()
}
