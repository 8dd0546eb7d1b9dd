// The state of a golden script: the settings for its world, the world itself, and the lines it has printed.
import { assert } from '../../../src/base/assert.ts'
import { asNodeId, asTerm } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import type { RaftOptions } from '../../../src/raft/options.ts'
import { createWorld, memberOf } from '../raft/world.ts'
import type { Member, World, WorldEvent } from '../raft/world.ts'

export interface Scene {
  setup: { id: NodeId; patience: number; term: number; votedFor: NodeId | null; entries: Entry[] }[]
  options: Partial<Record<Exclude<keyof RaftOptions, 'notifyCommit'>, number>>
  /** The number of initial members; by default all. */
  initialMembers?: number
  world: World | null
  readonly traces: Set<string>
  /** Messages sent since the last `count` command, by kind. */
  readonly counts: Map<string, number>
  /** The output of the current command. */
  readonly lines: string[]
  startedAt: number
  readonly watch: (event: WorldEvent) => void
}

export type Verb = (scene: Scene, words: readonly string[]) => void

export function worldOf(scene: Scene): World {
  scene.world ??= createWorld({
    members: scene.setup.map(({ id, patience, term, votedFor, entries }) => {
      return { id, random: () => patience, stored: { term: asTerm(term), votedFor, entries } }
    }),
    options: scene.options as Partial<RaftOptions>,
    initialMembers: scene.initialMembers,
    networkMs: 1,
    diskMs: 1,
    watch: scene.watch,
  })
  return scene.world
}

export function setupOf(scene: Scene, name: string | undefined): Scene['setup'][number] {
  assert(scene.world === null, 'the world has begun')
  const member = scene.setup.find(({ id }) => id === name)
  assert(member !== undefined, `${name} is a member`)
  return member
}

export function one(world: World, name: string | undefined): Member {
  return memberOf(world, asNodeId(name ?? ''))
}

export function membersOf(world: World, name: string | undefined): readonly Member[] {
  return name === 'all' ? world.members : [one(world, name)]
}
