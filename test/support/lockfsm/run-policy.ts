// The run options of a request that uses no feature of cluster version 5.
import type { RunOptions } from '../../../src/lockfsm/state/lock-options.ts'

export const defaultRunPolicy = { retryMs: 0, mustConfirm: false, keep: false } as const satisfies Partial<RunOptions>
