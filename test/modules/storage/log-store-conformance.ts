// The conformance suite for every LogStore implementation. A test passes a function that opens its store, and that
// reopens the same disk when it is called again after a close.
import type { Test } from 'tap'
import type { NewDisk } from './builders.ts'
import { testOrderOfCalls, testReading, testRefusals } from './log-store-calls.ts'
import { testBesideEntries, testInstalls, testStartsAgainstModel, testTrims } from './log-store-compaction.ts'
import { testVersions } from './log-store-versions.ts'
import { testAgainstModel, testExtremes, testReopening, testTruncation } from './log-store-contents.ts'

export function testLogStore(t: Test, newDisk: NewDisk): void {
  testReopening(t, newDisk)
  testTruncation(t, newDisk)
  testExtremes(t, newDisk)
  testAgainstModel(t, newDisk)
  testReading(t, newDisk)
  testOrderOfCalls(t, newDisk)
  testRefusals(t, newDisk)
  testTrims(t, newDisk)
  testInstalls(t, newDisk)
  testBesideEntries(t, newDisk)
  testStartsAgainstModel(t, newDisk)
  testVersions(t, newDisk)
}
