// Registers a cleanup handler for SIGINT, SIGTERM and SIGHUP.

export function whenInterrupted(end: (signal: NodeJS.Signals) => void): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, end)
}
