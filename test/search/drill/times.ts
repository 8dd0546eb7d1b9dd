// Schedules that are due at given times. A time has the form of a run's name, such as `2026-12-24T02:30:00Z`.
import { setTimeout as sleep } from 'node:timers/promises'

export function secondsAfter(time: string, seconds: number): string {
  return new Date(Date.parse(time) + seconds * 1000).toISOString().replace(/\.\d+Z$/, 'Z')
}

export function inSeconds(seconds: number): string {
  return secondsAfter(new Date().toISOString(), seconds)
}

/** The recipes catch up on a run of the last hour, so such a run starts at once. */
export function minutesAgo(minutes: number): string {
  return inSeconds(-60 * minutes)
}

export async function passingOf(time: string): Promise<void> {
  await sleep(Math.max(0, Date.parse(time) - Date.now()))
}

export function dailyAt(time: string): string {
  const date = new Date(time)
  return `${date.getUTCSeconds()} ${date.getUTCMinutes()} ${date.getUTCHours()} * * *`
}

/** Is due at this time and a minute before it. That is a short period, yet no further run follows during a test. */
export function everyMinuteUntil(time: string): string {
  const date = new Date(time)
  const minute = date.getUTCMinutes()
  return `${date.getUTCSeconds()} ${(minute + 59) % 60},${minute} * * * *`
}
