import type { RaftDriverEvents } from '../../../src/node/core/raft-driver.ts'

/** No-op RaftDriver event handlers. A test overrides those that it needs. */
export const noopEvents: RaftDriverEvents = {
  send: () => {},
  apply: () => {},
  readReady: () => {},
  readRejected: () => {},
  transferRejected: () => {},
  roleChanged: () => {},
  sendSnapshot: () => {},
  installSnapshot: () => {},
  ignoreSnapshot: () => {},
  storeVoterSince: () => {},
  replacementRejected: () => {},
  isDiskAwaited: () => false,
  isTableAwaited: () => true,
  wake: () => {},
}
