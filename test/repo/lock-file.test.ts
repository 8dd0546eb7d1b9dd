// The lock file must install with any registry, and on the oldest supported Node.js.
import t from 'tap'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { root } from '../support/checkout.ts'
import { read } from '../support/sources.ts'

interface LockedPackage {
  readonly resolved?: string
  /** Whether `resolved` is the directory of a workspace. */
  readonly link?: boolean
  readonly engines?: { readonly node?: string }
}

interface Semver {
  subset(range: string, ofRange: string): boolean
}

// The project does not depend on semver itself, but Fastify does.
const semver: Semver = createRequire(join(root, 'node_modules/fastify/package.json'))('semver')
const packages: Readonly<Record<string, LockedPackage>> = JSON.parse(read('package-lock.json')).packages

function pathsWhere(matches: (locked: LockedPackage) => boolean): readonly string[] {
  return Object.entries(packages).flatMap(([path, locked]) => (matches(locked) ? [path] : []))
}

t.test('the lock file names no registry', async (t) => {
  const offenders = pathsWhere(({ resolved, link }) => resolved !== undefined && link !== true)
  t.strictSame(offenders, [])
})

t.test('every package supports the oldest Node.js that Holdfast does', async (t) => {
  const oldest: string = JSON.parse(read('package.json')).engines.node.replace('>=', '~')
  const offenders = pathsWhere(({ engines }) => !semver.subset(oldest, engines?.node ?? '*'))
  t.strictSame(offenders, [])
})
