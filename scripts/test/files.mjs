// Finds the test files, and assigns each to a tier, a phase and a suite by its name and its directory. Paths are relative
// to the root of the repository.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { parts, suites } from './suites.mjs'

/**
 * @typedef {object} Kind
 * @property {'quick' | 'long' | 'release'} tier
 * @property {'in-process' | 'processes' | 'leases' | 'deadlines'} phase See runner.mjs.
 */

/** @type {Record<string, Kind>} The kinds of test files, by the suffix in `NAME.SUFFIX.test.ts`. See test/README.md. */
const kinds = {
  '': { tier: 'quick', phase: 'in-process' },
  slow: { tier: 'long', phase: 'in-process' },
  process: { tier: 'long', phase: 'processes' },
  deadline: { tier: 'long', phase: 'deadlines' },
  release: { tier: 'release', phase: 'processes' },
  'lease.release': { tier: 'release', phase: 'leases' },
  'deadline.release': { tier: 'release', phase: 'deadlines' },
}

/**
 * The files or the program of a suite that run in the same tier and phase.
 * @typedef {Omit<import('./suites.mjs').Suite, keyof Kind> & Kind & { files?: string[] }} Group
 */

/**
 * The test files in a directory.
 * @param {string} directory
 */
export function testsIn(directory) {
  const files = readdirSync(directory, { recursive: true }).filter((file) => file.endsWith('.test.ts'))
  return files.map((file) => join(directory, file)).sort()
}

/** @returns {Group[]} The groups of all suites. */
export function allGroups() {
  const owned = groupsOf(testsIn('test'))
  return suites.flatMap((suite) => {
    if (suite.tier !== 'none' && !parts.includes(suite.part))
      throw new Error(`The suite ${suite.name} is in no part. Set its \`part\` to one of these: ${parts.join(', ')}.`)
    if (suite.program !== undefined) return { tier: 'release', phase: 'processes', ...suite }
    const groups = owned.filter(({ name }) => name === suite.name)
    if (groups.length === 0) throw new Error(`The suite ${suite.name} has no test file in test/${suite.directory}.`)
    return groups
  })
}

/**
 * The groups in these tiers, or in all tiers if none is given. A run of the release tier uses the full run counts in
 * every tier.
 * @param {string[]} tiers
 * @returns {Group[]}
 */
export function groupsInTiers(tiers) {
  const groups = allGroups().filter(({ tier }) => tiers.length === 0 || tiers.includes(tier))
  return tiers.includes('release') ? groups.map((group) => ({ ...group, env: {} })) : groups
}

/**
 * Groups these files by suite and kind.
 * @param {string[]} sources
 * @returns {Group[]}
 */
export function groupsOf(sources) {
  return suites.flatMap((suite) => {
    const owned = sources.filter((source) => suiteOf(source) === suite)
    return Object.entries(kinds).flatMap(([suffix, kind]) => {
      const files = owned.filter((source) => suffixOf(source) === suffix)
      const { needs = [], releaseNeeds = [] } = suite
      const ofTier = kind.tier === 'release' ? { needs: [...needs, ...releaseNeeds], env: {} } : { needs }
      return files.length === 0 ? [] : { ...suite, ...kind, ...ofTier, files }
    })
  })
}

function suffixOf(source) {
  const suffix = /\.([a-z.]+)\.test\.ts$/.exec(source)?.[1] ?? ''
  if (Object.hasOwn(kinds, suffix)) return suffix
  const known = Object.keys(kinds).filter(Boolean).join(', ')
  throw new Error(`${source} has the unknown suffix "${suffix}". Use one of these, or none: ${known}.`)
}

/** Of the suites that take this kind of file, the one with the innermost directory owns it. */
function suiteOf(source) {
  const suffix = suffixOf(source)
  const isInProcess = kinds[suffix].phase === 'in-process'
  return suites
    .filter(({ directory }) => directory !== undefined && source.startsWith(`test/${directory}`))
    .filter(({ suffixes }) => suffixes?.includes(suffix) ?? !isInProcess)
    .sort((a, b) => b.directory.length - a.directory.length)[0]
}
