// Derives a node's limit on client connections from its limit on file descriptors.

/** File descriptors reserved for the standard streams, peer links, and the files that LevelDB always has open. */
const reservedFiles = 64
/** The share of file descriptors for clients. LevelDB uses a fifth of the rest for its tables. */
const clientsShare = 3 / 4

/**
 * The most client connections that the file descriptor limit allows, or Infinity if it is unknown. If clients used up all
 * descriptors, a LevelDB write would fail and stop the node, and the clients would then do the same to the next node.
 * Call before any socket listens, because the process report does a DNS lookup for each socket.
 */
export function connectionsMaxByFiles(): number {
  // Node.js raises the soft limit at startup, and exposes it only in the process report.
  const report: { readonly userLimits?: { readonly open_files?: { readonly soft?: unknown } } } =
    process.report.getReport()
  const filesMax = report.userLimits?.open_files?.soft
  return typeof filesMax === 'number' ? Math.max(1, Math.floor(filesMax * clientsShare) - reservedFiles) : Infinity
}
