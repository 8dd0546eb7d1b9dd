// The shapes of network partitions: which links each one cuts, and which sides it leaves.
import { unreachable } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { PartitionStep } from './schedule.ts'
import { listInWords } from './words.ts'

/** One direction of a link. */
export type Direction = readonly [from: NodeId, to: NodeId]

export interface Layout {
  /** The groups of nodes to which a client can be confined. */
  readonly sides: readonly (readonly NodeId[])[]
  readonly cuts: readonly Direction[]
  /** The cuts heal and return at this interval. */
  readonly flapMs?: number
  /** Only for a clean split, in which no message passes between the sides: the nodes that have a quorum, if any. */
  readonly majority?: readonly NodeId[]
  readonly sentence: string
}

/** Lays out a partition of these nodes. `leader` is the node that leads, or that led last. */
export function layoutOf(step: PartitionStep, nodes: readonly NodeId[], leader: NodeId): Layout {
  const { shape, variant } = step
  // Of five nodes, the minority usually has two.
  const minoritySize = nodes.length === 5 && variant % 4 > 0 ? 2 : 1
  const rowWithLeaderAt = (position: number) => followersInRow(step, nodes, leader).toSpliced(position, 0, leader)
  const row = rowWithLeaderAt(step.leaderAt % nodes.length)
  switch (shape) {
    case 'leaderInMinority':
      return split(rowWithLeaderAt(0), minoritySize)
    case 'leaderInMajority':
      return split(rowWithLeaderAt(minoritySize), minoritySize)
    case 'noMajority':
      return threeWaySplit(row)
    case 'bridge':
      return bridge(row)
    case 'ring':
      return ring(row)
    case 'oneWay':
      return oneWay(row, minoritySize, variant % 3 === 0)
    case 'flapping':
      return flapping(row, variant)
    default:
      return unreachable(shape)
  }
}

function followersInRow({ firstFollower }: PartitionStep, nodes: readonly NodeId[], leader: NodeId): NodeId[] {
  const followers = nodes.filter((node) => node !== leader)
  const first = firstFollower % followers.length
  return [...followers.slice(first), ...followers.slice(0, first)]
}

function split(row: readonly NodeId[], minoritySize: number): Layout {
  const minority = row.slice(0, minoritySize)
  const majority = row.slice(minoritySize)
  return {
    sides: [minority, majority],
    cuts: between(minority, majority),
    majority,
    sentence: `The network splits into ${groupInWords(minority)} and ${groupInWords(majority)}.`,
  }
}

function threeWaySplit(row: readonly NodeId[]): Layout {
  const { left, middle, right } = thirdsOf(row)
  const sides = [left, middle, right]
  return {
    sides,
    cuts: [...between(left, right), ...between(middle, [...left, ...right])],
    majority: [],
    sentence: `The network splits into ${listInWords(sides.map(groupInWords))}, so no side has a majority.`,
  }
}

function bridge(row: readonly NodeId[]): Layout {
  const { left, middle, right } = thirdsOf(row)
  return {
    sides: [left, right],
    cuts: between(left, right),
    sentence: `${groupInWords(left)} is cut off from ${groupInWords(right)}, but ${middle.join()} reaches both.`,
  }
}

function thirdsOf(row: readonly NodeId[]): Record<'left' | 'middle' | 'right', readonly NodeId[]> {
  const half = Math.floor(row.length / 2)
  return { left: row.slice(0, half), middle: row.slice(half, half + 1), right: row.slice(half + 1) }
}

/** Each node reaches only its neighbors. Among three nodes all are neighbors, so their ring has only one direction. */
function ring(row: readonly NodeId[]): Layout {
  const isOneWay = row.length === 3
  const openDistances = isOneWay ? [1] : [1, row.length - 1]
  const distanceOf = ([from, to]: Direction) => (row.indexOf(to) - row.indexOf(from) + row.length) % row.length
  const reached = isOneWay ? 'the next one' : 'its two neighbors'
  return {
    sides: row.map((node) => [node]),
    cuts: directions(row, row).filter((direction) => !openDistances.includes(distanceOf(direction))),
    sentence: `The nodes form the ring ${row.join('-')}, in which each can send only to ${reached}.`,
  }
}

function oneWay(row: readonly NodeId[], minoritySize: number, isInbound: boolean): Layout {
  const minority = row.slice(0, minoritySize)
  const majority = row.slice(minoritySize)
  const senders = isInbound ? majority : minority
  const receivers = isInbound ? minority : majority
  return {
    sides: [minority, majority],
    cuts: directions(senders, receivers),
    sentence: `Nothing gets from ${groupInWords(senders)} to ${groupInWords(receivers)}, but the other direction works.`,
  }
}

/** One link of a node flaps, or all of them, at an interval below, near or above the election timeout. */
function flapping(row: readonly NodeId[], variant: number): Layout {
  const node = row.slice(0, 1)
  const peers = variant % 2 === 0 ? row.slice(1, 2) : row.slice(1)
  const flapMs = [200, 600, 1100][variant % 3] ?? 200
  return {
    sides: [node, row.slice(1)],
    cuts: between(node, peers),
    flapMs,
    sentence: `The connection between ${groupInWords(node)} and ${groupInWords(peers)} goes down or up every ${flapMs} ms.`,
  }
}

/** Both directions of every link between two groups. */
export function between(some: readonly NodeId[], others: readonly NodeId[]): Direction[] {
  return [...directions(some, others), ...directions(others, some)]
}

export function directions(senders: readonly NodeId[], receivers: readonly NodeId[]): Direction[] {
  return senders.flatMap((from) => receivers.filter((to) => to !== from).map((to) => [from, to] as const))
}

export function groupInWords(nodes: readonly NodeId[]): string {
  return `{${nodes.toSorted().join(', ')}}`
}
