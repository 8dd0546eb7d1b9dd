// Counts rare events, so that tests can verify that simulated connections do break at the critical moments.
export const callsEventKinds = [
  'multiplexed connections',
  'offers that a proxy did not let through',
  'connections whose lines a proxy kept back',
  'grants lost with a connection',
  'single grants lost',
  'answers cut off in the middle of a line',
  'answers lost together',
  'calls cut off in the middle of a line',
  'late responses',
  'cancels',
  'cancels that crossed their answer',
  'clients that died holding a lock',
  'clients that died waiting',
  'locks lost',
  'locks lost by a blocked holder',
  'clients that ended themselves',
  'crashes',
  'pauses',
  'partitions',
  'changes of leader',
] as const

export type CallsEvent = (typeof callsEventKinds)[number]
export type CallsEventCounts = Readonly<Record<CallsEvent, number>>

export class CallsEvents {
  readonly counts: Record<CallsEvent, number> = noCallsEvents()
  /** The probability that a connection breaks just after a grant response was written. */
  breaksAtGrant = 0

  count(what: CallsEvent): void {
    this.counts[what]++
  }
}

export function noCallsEvents(): Record<CallsEvent, number> {
  return Object.fromEntries(callsEventKinds.map((kind) => [kind, 0])) as Record<CallsEvent, number>
}
