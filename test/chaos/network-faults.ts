// Network partitions between members, in one or both directions. They work on both kinds of test network, and also drop
// data that is already in flight.
import { setTimeout as pause } from 'node:timers/promises'
import { target } from './fault.ts'
import type { Fault, Scene, Strike } from './fault.ts'
import type { Trouble, TroubleKind } from './peer-network.ts'

/** The range of fault durations: some end before they are detected, others outlast an election. */
const lastsMs = [300, 6000] as const

export const cuts: readonly Fault[] = [
  {
    name: 'a member is cut off',
    strike: (strike) => {
      const lonely = target(strike).id
      strike.describe(`${lonely} is cut off`)
      return troubled(
        strike,
        cutWays(strike, ({ from, to }) => from === lonely || to === lonely),
      )
    },
  },
  {
    name: 'a member is cut off in one direction',
    strike: (strike) => {
      const lonely = target(strike).id
      const isMute = strike.random.chance(0.5)
      strike.describe(`${lonely} ${isMute ? 'is heard by nobody' : 'hears nobody'}`)
      return troubled(
        strike,
        cutWays(strike, ({ from, to }) => (isMute ? from : to) === lonely),
      )
    },
  },
  {
    name: 'two members are cut off from each other',
    strike: (strike) => {
      const one = target(strike).id
      const other = strike.random.pick(strike.members.filter(({ id }) => id !== one)).id
      strike.describe(`${one} and ${other} cannot reach each other`)
      return troubled(
        strike,
        cutWays(strike, ({ from, to }) => [one, other].includes(from) && [one, other].includes(to)),
      )
    },
  },
  {
    name: 'the members are split in two',
    strike: (strike) => {
      const fewer = (strike.members.length - 1) / 2
      const first = strike.random.whole(0, strike.members.length - 1)
      const part = strike.members.map((_, position) => strike.members.at(first - position)?.id ?? '').slice(0, fewer)
      strike.describe(`${part.join(' and ')} on one side, the others on the other`)
      return troubled(
        strike,
        cutWays(strike, ({ from, to }) => part.includes(from) !== part.includes(to)),
      )
    },
  },
]

/** Applies the link faults for a random duration, then heals them. */
export async function troubled(strike: Strike, troubles: readonly Trouble[]): Promise<void> {
  const end = await strike.network.trouble(troubles)
  await pause(strike.random.between(...lastsMs))
  await end()
}

/** Returns the given fault for every directed link between members. */
export function everyWay(
  { members }: { readonly members: readonly { readonly id: string }[] },
  how: TroubleKind,
): readonly Trouble[] {
  return members.flatMap(({ id: from }) =>
    members.filter(({ id }) => id !== from).map(({ id: to }) => ({ from, to, how })),
  )
}

function cutWays(scene: Scene, isCut: (way: Trouble) => boolean): readonly Trouble[] {
  return everyWay(scene, { kind: 'cut' }).filter(isCut)
}
