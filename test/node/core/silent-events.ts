import type { RaftDriverEvents } from '../../../src/node/core/raft-driver.ts'

/** No-op RaftDriver event handlers. A test overrides those that it needs. */
export const silentEvents: RaftDriverEvents = {
  send: () => {},
  apply: () => {},
  readReady: () => {},
  readRefused: () => {},
  transferRefused: () => {},
  roleChanged: () => {},
  sendSnapshot: () => {},
  installSnapshot: () => {},
  ignoreSnapshot: () => {},
  storeVoterSince: () => {},
  replacementRefused: () => {},
  isDiskAwaited: () => false,
  isTableAwaited: () => true,
  wake: () => {},
}
