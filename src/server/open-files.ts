// How many clients a node accepts. Each takes one of the files that the process may have open. If LevelDB cannot open
// one for a write the node ends; its clients would go to another node, and end that.

/** For the standard streams, the links to peers, and the files that LevelDB always has open. */
const reserved = 64
/** LevelDB uses a fifth of the rest for its tables. */
const clientsShare = 3 / 4

/** Null if the system does not tell. Must be called before anything listens: the report would look its address up. */
export function connectionsMax(): number | null {
  // Node.js raised the limit as far as it could when it started, and reports it nowhere else.
  const report: { readonly userLimits?: { readonly open_files?: { readonly soft?: unknown } } } =
    process.report.getReport()
  const filesMax = report.userLimits?.open_files?.soft
  return typeof filesMax === 'number' ? Math.max(1, Math.floor(filesMax * clientsShare) - reserved) : null
}
