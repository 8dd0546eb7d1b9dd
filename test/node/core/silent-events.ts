// Events of a core that do nothing. A test replaces those that it needs.
import type { RaftDriverEvents } from '../../../src/node/core/raft-driver.ts'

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
