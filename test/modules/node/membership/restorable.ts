// The fields of a `Restorable` from a backup that has no leases and no runs, of a cluster that was never restored.
export const onlyCounters = {
  ahead: null,
  quarantineMs: 0,
  quarantinedScopes: [],
  pauses: [],
  runs: [],
  memoryLimit: null,
  requiresAccess: false,
  identities: null,
  leases: {
    quarantineMs: 30_000,
    allLocksMs: 30_000,
    scopes: [],
    unscopedIdentities: [],
    ttlMs: 0,
    ttlOf: null,
    lockDelayMs: 0,
    keysWithoutTtl: { count: 0, names: [] },
  },
}
