// Builds the response of `GET /v1/cluster` for tests that need no real node.
import type { ClusterStatus } from '../../src/client/calls/responses.ts'
import { newestClusterVersion } from '../../src/lockfsm/state/version.ts'

/** The view of an idle node without access control, apart from the given fields. */
export function clusterStatus(fields: Pick<ClusterStatus, 'self' | 'leader'> & Partial<ClusterStatus>): ClusterStatus {
  return {
    clusterId: 'c',
    term: 1,
    members: [],
    commitIndex: 1,
    appliedIndex: 1,
    log: { bytes: 0 },
    memory: { usedBytes: 0, limitBytes: null },
    nearLimits: [],
    version: newestClusterVersion,
    quarantine: null,
    preferredLeaders: [],
    access: { mode: 'open', digest: null },
    configErrors: [],
    upgrade: null,
    ...fields,
  }
}
