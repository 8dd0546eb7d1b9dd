// The cron expression and time zone of a job, as its schedulers announce them. The cluster stores both as text.

/** The most characters of a cron expression that a node accepts. */
export const cronLengthMax = 1024

export interface ScheduleExpression {
  readonly cron: string
  readonly timeZone: string
}

/** Compares the texts, not their meaning. The lock table depends on this, so a change requires a new cluster version. */
export function isSameExpression(a: ScheduleExpression | null, b: ScheduleExpression | null): boolean {
  return a?.cron === b?.cron && a?.timeZone === b?.timeZone
}
