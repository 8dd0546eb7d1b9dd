// Tests which differences between two results count as a change of behavior.
import t from 'tap'
import { differences, normalize } from './differences.ts'

t.test('new fields, reworded messages, times and random ids are not differences', async (t) => {
  const before = { detail: 'old', heldMs: 1, at: '2026-01-01T00:00:00Z', holders: [{ id: '0123456789ab' }] }
  const after = { detail: 'new', heldMs: 2, at: '2027-02-02T01:01:01Z', holders: [{ id: 'ba9876543210', added: 1 }] }
  t.same(differences(before, after), [])
  t.same(differences(normalize(before), after), [])
})

t.test('a missing field, and another value, type or length, are differences', async (t) => {
  const before = { detail: 'text', ttlMs: 1, heldMs: 1, token: 1, owner: null, runs: [], nodes: [{ why: 'refused' }] }
  const after = { ttlMs: 2, heldMs: null, token: '1', owner: {}, runs: [1], nodes: [{ why: 'denied' }] }
  t.same(differences(normalize(before), after), [
    'detail: string -> undefined',
    'ttlMs: 1 -> 2',
    'heldMs: number -> null',
    'token: 1 -> "1"',
    'owner: null -> object',
    'runs: list of 0 -> list of 1',
    'nodes.0.why: "refused" -> "denied"',
  ])
})
