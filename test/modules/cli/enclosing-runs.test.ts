// Tests what a nested command learns about the locks of the commands around it.
import t from 'tap'
import { enclosingCluster, enclosingEnvironment, isEnclosingRun } from '../../../src/cli/common/enclosing-runs.ts'

t.test('only the token of an enclosing run is bound to its cluster', async (t) => {
  Object.assign(process.env, enclosingEnvironment([{ name: 'a b@c', token: 12 }], 'outer'))
  Object.assign(process.env, enclosingEnvironment([{ name: 'x', token: 1 }], 'inner'))
  Object.assign(process.env, enclosingEnvironment([{ name: 'proxied', token: 2 }], null))
  t.same([enclosingCluster('a b@c', 12), enclosingCluster('x', 1)], ['outer', 'inner'])
  t.equal(enclosingCluster('a b@c', 1), undefined, 'another token')
  t.equal(enclosingCluster('x', undefined), undefined, 'no token')
  t.equal(enclosingCluster('proxied', 2), undefined, 'an unknown cluster')
  t.ok(isEnclosingRun('x', 1) && isEnclosingRun('proxied', 2))
})
