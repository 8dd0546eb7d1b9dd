// Finds the locks, jobs and partition groups that the scope of a pause matches, and a similar scope if there are none. It
// reads one page of each listing, which has only the names that the caller may read.
import { distance as editDistance } from 'fastest-levenshtein'
import type { NameScope } from '../../base/name-scope.ts'
import { memberLockOf, partitionPrefixOf } from '../../base/partition-groups.ts'
import type { Cluster } from './connection.ts'
import { hint, ifAvailable, readGroups } from './diagnostics.ts'

export interface Matches {
  /** Omits the locks of `jobs` and `groups`. */
  readonly locks: readonly string[]
  readonly jobs: readonly string[]
  /** The groups whose partitions are all in the scope. */
  readonly groups: readonly string[]
  /** Whether there may be more. */
  readonly isCut: boolean
}

const namesMax = 200
const namesShown = 3

export async function findMatches(cluster: Cluster, { name, isPrefix }: NameScope): Promise<Matches> {
  return isPrefix ? matchPrefix(cluster, name) : matchName(cluster, name)
}

async function matchName(cluster: Cluster, name: string): Promise<Matches> {
  // A name sorts before all longer ones that start with it.
  const { locks, jobs } = await readNames(cluster, { prefix: name, limit: 1 })
  const isJob = jobs[0] === name
  return { locks: !isJob && locks[0] === name ? [name] : [], jobs: isJob ? [name] : [], groups: [], isCut: false }
}

async function matchPrefix(cluster: Cluster, prefix: string): Promise<Matches> {
  // The name of a group is shorter than the scopes `orders/` and `orders/partitions/`.
  const parent = prefix.replace(/\/(?:partitions\/|[^/]*)$/, '')
  const [found, around] = await Promise.all([
    readNames(cluster, { prefix, limit: namesMax }),
    readGroups(cluster, { prefix: parent, limit: 1 }, hint),
  ])
  const groups = [...new Set([...around.groups.map(({ group }) => group), ...found.groups])].filter((group) =>
    partitionPrefixOf(group).startsWith(prefix),
  )
  const ofGroups = groups.flatMap((group) => [partitionPrefixOf(group), memberLockOf(group, '')])
  const locks = found.locks.filter(
    (lock) => !found.jobs.includes(lock) && !ofGroups.some((each) => lock.startsWith(each)),
  )
  return { locks, jobs: found.jobs, groups, isCut: found.isCut }
}

async function readNames(
  cluster: Cluster,
  page: { readonly prefix: string; readonly limit: number },
): Promise<Matches> {
  const [locks, jobs, groups] = await Promise.all([
    cluster.operations.locks(page, hint),
    cluster.operations.jobs(page, hint),
    readGroups(cluster, page, hint),
  ])
  return {
    locks: locks.locks.map(({ lock }) => lock),
    jobs: jobs.jobs.map(({ job }) => job),
    groups: groups.groups.map(({ group }) => group),
    isCut: (locks.cursor ?? jobs.cursor ?? groups.cursor) !== null,
  }
}

/** Returns a phrase such as `2 locks (a, b) and 1 job (c)`, or null if nothing matches. */
export function describeMatches({ locks, jobs, groups, isCut }: Matches): string | null {
  const parts = Object.entries({ lock: locks, job: jobs, 'partition group': groups })
    .filter(([, names]) => names.length > 0)
    .map(([noun, names]) => countedNames(noun, names))
  return parts.length === 0 ? null : `${isCut ? 'at least ' : ''}${new Intl.ListFormat('en-GB').format(parts)}`
}

/** Returns a phrase such as `5 jobs (a, b, c, ...)`. */
export function countedNames(noun: string, names: readonly string[]): string {
  const shown = names.length > namesShown ? [...names.slice(0, namesShown), '...'] : names
  return `${names.length} ${noun}${names.length === 1 ? '' : 's'} (${shown.join(', ')})`
}

/** For a scope without matches. A page holds only a part of a large table, so the search widens from the scope itself. */
export async function suggestScope(cluster: Cluster, { name }: NameScope): Promise<string | null> {
  const [initial = ''] = name
  let completion: string | undefined
  for (const prefix of new Set([name, name.replace(/[^/]*\/?$/, ''), initial, ''])) {
    const found = await ifAvailable(readNames(cluster, { prefix, limit: namesMax }))
    if (found === null) break
    const names = [...found.jobs, ...found.groups.map((group) => `${group}/`), ...found.locks]
    // A folder around the name would pause far more than the operator meant.
    const folders = names.flatMap(foldersOf).filter((folder) => !name.startsWith(folder))
    const closest = closestTo(name, new Set([...names, ...folders]))
    if (closest !== null) return closest
    completion ??= names.find((each) => each.startsWith(name))
  }
  return completion ?? null
}

function foldersOf(name: string): readonly string[] {
  return [...name.matchAll(/\//g)].map(({ index }) => name.slice(0, index + 1))
}

/** A name is close if it differs, apart from case, in at most three characters, and in at most a third of them. */
function closestTo(name: string, candidates: Iterable<string>): string | null {
  let closest: string | null = null
  let distanceMax = Math.min(3, Math.floor(name.length / 3))
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - name.length) > distanceMax) continue
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase())
    if (distance <= distanceMax) {
      closest = candidate
      distanceMax = distance - 1
    }
  }
  return closest
}
