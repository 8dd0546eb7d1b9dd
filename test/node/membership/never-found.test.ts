import t from 'tap'
import { asDiskId, asNodeId } from '../../../src/base/ids.ts'
import { Bootstrap } from '../../../src/node/membership/founding.ts'

t.test('H27 an empty disk that may never bootstrap a cluster stores no bootstrap record', async (t) => {
  const self = asNodeId('n1')
  const empty = {
    self,
    members: [self],
    diskId: asDiskId('new'),
    limits: {},
    restored: null,
    record: null,
    bootstrapped: false,
  }
  t.equal(new Bootstrap(empty).nextStep()?.kind, 'storeRecord')
  t.equal(new Bootstrap({ ...empty, neverFound: true }).nextStep(), null)
})
