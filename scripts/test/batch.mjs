// Runs the test files on its command line one after the other, so that they share the cost of loading and optimizing
// modules. Each file gets a root test of its own as the default export of `tap`, and ends as it would in a process of
// its own: when the event loop is empty.
//
// After each file, the process prints a result line (results.mjs). It stops early after a file that failed or changed
// global state, and the runner starts another process for the rest. A file that ends the process has no result line,
// which the runner reports as its failure.
import { once } from 'node:events'
import { resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import './exact-patterns.mjs'
import { cpuSeconds, resultLine, startLine } from './results.mjs'

const timeout = Number(process.env.TAP_TIMEOUT ?? 900) * 1000
/** How long timers, sockets and child processes may outlive the tests of their file. */
const lingerMs = 120_000

let current = {}
// Tap looks here for the root test before it creates one. test/repo/runner.release.test.ts fails if an upgrade changes that.
globalThis[Symbol.for('TAP private constructor')] = new Proxy(
  {},
  {
    get: (_, key) => (typeof current[key] === 'function' ? current[key].bind(current) : current[key]),
    set: (_, key, value) => Reflect.set(current, key, value),
  },
)
const { Test } = await import('tap')

let stateAtStart
let cpuBefore = 0
for (const file of process.argv.splice(2)) {
  console.log(startLine)
  const startedAt = performance.now()
  const { passed, failed, skipped } = await runFile(file)
  const cpuNow = cpuSeconds()
  const seconds = (performance.now() - startedAt) / 1000
  console.log(resultLine({ passed, failed, skipped, seconds, cpu: cpuNow - cpuBefore }))
  cpuBefore = cpuNow
  if (failed > 0) process.exit(1)
  const state = globalState()
  const changed = [...stateAtStart.keys()].find((name) => state.get(name) !== stateAtStart.get(name))
  if (changed === undefined) continue
  console.log(`# This process ends, because ${file} has changed ${changed}.`)
  break
}

async function runFile(file) {
  const t = new Test({ name: file, timeout })
  t.testdirName = resolve('.tap/fixtures', file.replaceAll(/[^\w.-]+/g, '-'))
  t.on('data', (text) => process.stdout.write(text))
  // A file sets a time limit to raise tap's default, which applies when it runs by itself. That must not lower ours.
  const setLimit = t.setTimeout.bind(t)
  t.setTimeout = (ms) => setLimit(ms === 0 ? 0 : Math.max(ms, timeout))
  t.runMain(() => {})
  // The first test changes the environment when it loads tap's plugins.
  stateAtStart ??= globalState()
  current = t
  process.argv[1] = resolve(file)

  const hasDrained = Promise.race([once(process, 'beforeExit').then(() => true), stuck(t).then(() => false)])
  t.hook.runInAsyncScope(() => {
    import(pathToFileURL(file).href).then(
      () => t.end(),
      (error) => t.threw(error),
    )
  })
  const open = (await hasDrained) ? [] : process.getActiveResourcesInfo()
  await nextTurn()
  const problems = problemsAfter(t, open)
  for (const problem of problems) console.log(`This file fails, because ${problem}.`)
  const { total, pass } = t.counts
  const skipped = allowedSkips(t)
  return { passed: pass, skipped, failed: total - pass - skipped.length || problems.length || Number(!t.passing()) }
}

/** A skipped test must give a reason, or it counts as failed. CI has to run every test, so it allows no skip. */
function allowedSkips(t) {
  if (process.env.CI === 'true') return []
  return t.lists.skip.flatMap(({ name, skip }) => (typeof skip === 'string' ? `${name} (${skip})` : []))
}

/** Resolves if the tests are over but the event loop does not become empty. */
function stuck(t) {
  return new Promise((resolve) => {
    const giveUp = () => setTimeout(resolve, t.passing() ? lingerMs : 2000).unref()
    t.once('complete', giveUp).once('timeout', giveUp)
  })
}

/** The failures that the file's own assertions do not show. */
function problemsAfter(t, open) {
  const isUnfinished = t.results === undefined
  // This prints which test was still waiting.
  if (isUnfinished) t.endAll()
  return [
    isUnfinished && 'it was still waiting when nothing was left to wake it',
    t.counts.total === 0 && 'it has no assertions',
    t.passing() && open.length > 0 && `it left these open: ${open.join(', ')}`,
    Boolean(process.exitCode) && `it set the exit code ${process.exitCode}`,
  ].filter(Boolean)
}

/** What a file could leave changed for the next one, by name. */
function globalState() {
  const { prototype: object } = Object
  const shared = { globalThis, process, console, performance, Date, Math, JSON, object, array: Array.prototype }
  const functions = Object.entries(shared).flatMap(([owner, value]) =>
    Object.entries(Object.getOwnPropertyDescriptors(value))
      // Tap wraps `process.emit` to catch exceptions.
      .filter(([key, { value }]) => typeof value === 'function' && key !== 'emit' && !key.startsWith('_'))
      .map(([key, { value }]) => [`${owner}.${key}`, value]),
  )
  return new Map([...functions, ['env', JSON.stringify(process.env)], ['cwd', process.cwd()]])
}
