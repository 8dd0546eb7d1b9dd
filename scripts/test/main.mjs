// `npm test`: builds the checkout and runs the suites of suites.mjs. See `usage` below.
import { spawnSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from '../root.mjs'
import { withCoverage } from './coverage.mjs'
import { groupsInTiers, groupsOf, testsIn } from './files.mjs'
import { openJournal } from './results.mjs'
import { afterBuild, run, runSuites, withCompileCache } from './runner.mjs'
import { runSingleFiles } from './single-files.mjs'
import { parts, suites } from './suites.mjs'

const usage = `usage: npm test -- [TIER | SUITE ... | PATH ...] [FLAG ...]

  npm test                   the quick tier, under three minutes
  npm test -- long           the long tier, which CI runs after the quick tier
  npm test -- all            both tiers, with a coverage report
  npm test -- release        all three tiers, with the full run counts of property tests
  npm test -- SUITE ...      these suites, in all tiers or in a named one; a suite that is a program takes flags, such as --help
  npm test -- DIRECTORY      every test file in this directory, of all tiers
  npm test -- FILE           this file with its full output

  --part NAME                with release: run only the suites of this part
  --resume                   with release: run only what has not passed yet
  --coverage                 print a coverage report
  --jobs N                   run N jobs at once; the default is one more than the number of cores
  --stall SEED               stop each job's processes for 3 s at seeded moments, except in deadline and lease tests (Linux)
  --stall-every SECONDS      the average time between stalls; the default is 20
  --grep TEXT                with a path: run only the tests that have this text or /pattern/ in their titles
  --inspect, --inspect-brk   with a path: start the debugger
  --watch                    with one file: run it again on every save

  SUITE           PART
${suites.map(({ name, part = '', about }) => `  ${name.padEnd(16)}${part.padEnd(14)}${about}`).join('\n')}`

/** The tiers that each word selects. */
const tiersOf = { quick: ['quick'], long: ['long'], all: ['quick', 'long'], release: ['quick', 'long', 'release'] }

// After `nohup npm test`, this variable would make every CLI that a test starts ignore SIGHUP.
delete process.env._
process.chdir(root)
process.exitCode = await main(process.argv.slice(2))

/** @param {string[]} args */
async function main(args) {
  const [first, ...rest] = args
  // A single program prints its progress directly, and has no time limit.
  const { search, needs = [], releaseNeeds = [], ...suite } = suites.find(({ name }) => name === first) ?? {}
  const program = suite.program ?? suite.command ?? (/^--(minutes|seed)\b/.test(rest[0]) ? search : undefined)
  if (program !== undefined && (rest[0] ?? '-').startsWith('-')) {
    const status = build()
    if (status !== 0) return status
    for (const need of [...needs, ...releaseNeeds]) await need.install()
    return run([program, ...rest], { env: { ...afterBuild, ...withCompileCache } }).status
  }

  const { words, flags } = parse(args)
  if (flags.help) {
    console.log(usage)
    return 0
  }
  if (flags.resume && !words.includes('release')) rejectUsage('Only the release tier takes --resume.')
  if (flags.part !== undefined) checkPart(flags.part, words)
  const isName = (word) => Object.hasOwn(tiersOf, word) || suites.some(({ name }) => name === word)
  const paths = words.filter((word) => !isName(word)).map(pathOf)
  if (paths.length === 0) return runNamed(words.length === 0 ? ['quick'] : words, flags)
  if (paths.length < words.length) rejectUsage('Give either suites or paths, not both.')
  return runPaths(paths, flags)
}

function parse(args) {
  const isNodeFlag = (arg) => /^--(watch|inspect(-brk|-wait)?(=.+)?)$/.test(arg)
  const options = {
    grep: { type: 'string', multiple: true, default: [] },
    coverage: { type: 'boolean' },
    jobs: { type: 'string' },
    stall: { type: 'string' },
    'stall-every': { type: 'string', default: '20' },
    part: { type: 'string' },
    resume: { type: 'boolean' },
    help: { type: 'boolean', short: 'h' },
  }
  try {
    const { values, positionals } = parseArgs({
      args: args.filter((arg) => !isNodeFlag(arg)),
      options,
      allowPositionals: true,
    })
    return { words: positionals, flags: { ...values, nodeFlags: args.filter(isNodeFlag) } }
  } catch (error) {
    return rejectUsage(`${error.message.split('. ')[0]}.`)
  }
}

/**
 * @param {string} part
 * @param {string[]} words
 */
function checkPart(part, words) {
  if (words.join() !== 'release') rejectUsage('--part needs the release tier, without suites or paths.')
  if (!parts.includes(part)) rejectUsage(`There is no part named "${part}". The parts are ${parts.join(', ')}.`)
}

/** A path can be relative to the directory in which npm was started, or to the root. */
function pathOf(word) {
  const candidates = [process.env.INIT_CWD ?? '.', '.'].map((base) => relative('.', resolve(base, word)))
  const isTestPath = (path) => /^test(\/|$)/.test(path) && existsSync(path)
  return candidates.find(isTestPath) ?? rejectUsage(`There is no suite, test file or test directory named "${word}".`)
}

function runNamed(words, flags) {
  if (needsFullOutput(flags)) rejectUsage('--grep, --inspect and --watch need a test file or directory.')
  const tiers = words.flatMap((word) => tiersOf[word] ?? [])
  const names = words.filter((word) => !Object.hasOwn(tiersOf, word))
  const selected = groupsInTiers(tiers)
    .filter(({ name }) => names.length === 0 || names.includes(name))
    .filter(({ part }) => flags.part === undefined || part === flags.part)
  if (selected.length === 0) rejectUsage(`There is no test of ${names.join(' or ')} in that tier.`)
  const coverage = flags.coverage || words.includes('all')
  if (!words.includes('release')) return runSelected(selected, { ...flags, coverage }, { required: names })
  const journalName = flags.part === undefined ? 'release' : `release-${flags.part}`
  const journal = openJournal(`.holdfast/${journalName}.jsonl`, { isResumed: flags.resume })
  // A release needs every suite, so one that this machine cannot run is a failure.
  return runSelected(selected, flags, { journal })
}

async function runPaths(paths, flags) {
  const isDirectory = (path) => statSync(path).isDirectory()
  const files = paths.flatMap((path) => (isDirectory(path) ? testsIn(path) : path))
  if (files.length === 0) rejectUsage(`There is no test file in ${paths.join(' or ')}.`)
  if (files.length > 1 && flags.nodeFlags.includes('--watch')) rejectUsage('--watch takes only one file.')
  if (flags.coverage && needsFullOutput(flags)) rejectUsage('--coverage cannot be combined with other flags.')
  if (flags.stall !== undefined && needsFullOutput(flags))
    rejectUsage('--stall cannot be combined with --grep, --inspect or --watch.')
  // Files that are selected by path use the full run counts, and all of them can record coverage.
  const overrides = { env: {}, ...(flags.coverage && { coverage: undefined }) }
  const selected = groupsOf(files).map((group) => ({ ...group, ...overrides }))
  if (!needsFullOutput(flags) && (flags.coverage || flags.stall !== undefined || paths.some(isDirectory)))
    return runSelected(selected, flags)

  const needs = new Set(selected.flatMap((group) => group.needs).filter((need) => need.obstacle() === null))
  const steps = new Set(selected.flatMap(({ before }) => before ?? []))
  // A file that starts a node or the CLI updates an existing build itself, also on each run of --watch.
  const needsBuild = needs.size > 0 || steps.size > 0 || !existsSync('build/programs.stamp')
  const status = needsBuild ? build() : build('--no-compile')
  if (status !== 0) return status
  for (const need of needs) await tryToInstall(need)
  for (const step of steps) await step()
  return runSingleFiles(files, flags)
}

/**
 * A file may not use everything that its suite needs, so it also runs if something cannot be installed.
 * @param {import('./needs.mjs').Need} need
 */
async function tryToInstall(need) {
  try {
    await need.install()
  } catch (error) {
    console.error(`An installation failed, so a test that needs it will fail or use an outdated copy: ${error.message}`)
  }
}

function needsFullOutput({ grep, nodeFlags }) {
  return grep.length > 0 || nodeFlags.length > 0
}

function runSelected(selected, flags, { required = selected.map(({ name }) => name), journal } = {}) {
  const jobs = flags.jobs === undefined ? undefined : Math.ceil(positiveFlag(flags, 'jobs'))
  const everySeconds = positiveFlag(flags, 'stall-every')
  const stalls = flags.stall === undefined ? undefined : { seed: flags.stall, everySeconds }
  if (stalls !== undefined && process.platform !== 'linux') rejectUsage('--stall works only on Linux.')
  const runAll = (coverage) => runSuites(selected, { required, coverage, journal, jobs, stalls })
  return build() || (flags.coverage ? withCoverage(runAll) : runAll(null))
}

function positiveFlag(flags, name) {
  const value = Number(flags[name])
  return value > 0 && value < Infinity
    ? value
    : rejectUsage(`--${name} must be a positive number, not "${flags[name]}".`)
}

function build(...flags) {
  return spawnSync(process.execPath, ['scripts/setup.mjs', ...flags], { stdio: 'inherit' }).status ?? 1
}

/** @returns {never} */
function rejectUsage(message) {
  console.error(`${message} See npm test -- --help.`)
  process.exit(2)
}
