// Proves that the verdicts are real: each property fails, from the clients' history alone, for the mutant that README.md
// names for it. If a run did not reach the checker, the properties would pass here.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { BuildCopy } from '../../mutants/build-copy.ts'
import { mutants } from '../../mutants/catalog.ts'
import { build, root } from '../../../support/checkout.ts'
import { properties, propertyNames } from './checker.ts'

const page = readFileSync(join(root, 'test/search/sim/partitions/README.md'), 'utf8')
// tap's own variables would make the command print as a subtest.
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^_?TAP/.test(name)))

build()
const copy = new BuildCopy()
t.teardown(() => copy[Symbol.dispose]())

for (const property of propertyNames) {
  t.test(`the property "${property}" fails for its planted bug`, async (t) => {
    const [, name] = new RegExp(`^\\| \`${property}\` +\\| \`(.+)\` +\\|$`, 'm').exec(page) ?? []
    const mutant = mutants.find((each) => each.name === name)
    if (mutant === undefined) return void t.fail('README.md names no mutant of the catalog for it', { name })
    copy.apply(mutant.edits)
    const program = join(copy.root, 'test/search/sim/partitions/main.ts')
    const flags = ['--clients-only', '--property', property, '--no-shrink']
    const { status, stdout } = spawnSync(process.execPath, [program, ...flags], { env, encoding: 'utf8' })
    t.equal(status, 1)
    t.same(stdout.match(/(?<=^ +)not ok .*/gm), [`not ok 1 - ${properties[property].statement}`])
  })
}
