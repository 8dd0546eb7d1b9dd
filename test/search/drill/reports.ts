// Reduces the logs of the clients to what they report, so that they can be compared. Each client has its own
// wording, and names its own options.

const patterns = {
  'drain limit': /did not finish within|the drain reached its limit|is interrupted, because/,
  'substituted run': /of its previous schedule stands in for it/,
  'different partitions': /have different partitions/,
  'rejected key': /unauthenticated|key .*(expired|no longer valid)/,
}

export type Report = keyof typeof patterns

/** Lines that report no problem: the CLI's account of its normal work, and the continuations of a message. */
const routine = [
  /^holdfast: (scheduled|next runs|joining the group|draining:) /,
  /^holdfast: .*: (started with token \d+|done)$/,
  /^holdfast: .*: stopped, because (holdfast is shutting down|.* moves to another worker)/,
  /^holdfast: (the access key is valid|the cluster accepts the key) again/,
  // A closing client names the run or the work that it waits for.
  /waiting (up to .* )?for run .* to finish before stopping/,
  /has waited 15 s for the work under/,
  // Only the CLI adds this to its report of the drain limit. The ledger shows every interruption.
  /the command exited with 0, but its run was interrupted/,
  // The work's own shell prints this when a signal ends its child.
  /^Terminated$/,
  /^(\s|$|Traceback |\(Use `node --trace-warnings)/,
]

/** Warnings that a stall of the machine can cause at any moment. Its consequences for the work would show in the ledger. */
const stalls = [
  /the cluster is unavailable, and the client keeps trying|the cluster is available again/,
  /no node of the cluster has been available|the cluster is responding again/,
  /stopped without learning whether it missed a run/,
  /the process is starved of CPU/,
]

/** Returns each kind of report once, in alphabetical order. A line of an unknown kind stands for itself. */
export function reportsIn(log: string): readonly string[] {
  const lines = log.split('\n').filter((line) => ![...routine, ...stalls].some((pattern) => pattern.test(line)))
  const kinds = lines.map((line) => Object.entries(patterns).find(([, pattern]) => pattern.test(line))?.[0] ?? line)
  return [...new Set(kinds)].toSorted()
}
