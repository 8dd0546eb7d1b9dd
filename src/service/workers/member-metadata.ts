// Stores what a member remembers between heartbeats in the metadata of its lock, beside the record that other workers
// read. Any node can therefore continue where another has stopped. The times in it are cluster time.
import { parseMemberRecord } from '../../base/partition-groups.ts'
import { recordOf } from '../../scheduling/partitions/member.ts'
import type { MemberState, WorkerFacts } from '../../scheduling/partitions/member.ts'

const memoryBytesMax = 300

export function metadataOf(member: MemberState, facts: WorkerFacts): Readonly<Record<string, unknown>> {
  const { round: _round, closedRound: _closedRound, ...roll } = member.rollCall
  const fields = Object.entries({ ...roll, ...member.guard, isAdmitted: member.isAdmitted })
  const memory = Object.fromEntries(fields.filter(([, value]) => value !== null && value !== false))
  return { ...recordOf(member, facts, memoryBytesMax), memory }
}

/** The worker itself can write its metadata, so a missing or malformed field gets a harmless default. */
export function memberStateOf(metadata: string | null): MemberState {
  const fields: Readonly<Record<string, unknown>> = Object(JSON.parse(metadata ?? 'null'))
  const memory: Readonly<Record<string, unknown>> = Object(fields['memory'])
  const flag = (name: string): boolean => memory[name] === true
  const number = (name: string): number | null =>
    Number.isSafeInteger(memory[name]) && Number(memory[name]) > 0 ? Number(memory[name]) : null
  const { round, closedRound } = parseMemberRecord(fields)
  const { status } = memory
  return {
    rollCall: {
      round,
      closedRound,
      status: status === 'active' || status === 'probation' ? status : 'joining',
      openRound: number('openRound'),
      closesAt: number('closesAt'),
      probationEndsAt: number('probationEndsAt'),
      callsAt: number('callsAt'),
    },
    guard: {
      limit: number('limit'),
      isAtLimit: flag('isAtLimit'),
      isLifted: flag('isLifted'),
      trialEndsAt: number('trialEndsAt'),
    },
    isAdmitted: flag('isAdmitted'),
  }
}
