// Network partitions between members, in one or both directions. They work on both kinds of test network, and also drop
// data that is already in flight.
import { setTimeout as pause } from 'node:timers/promises'
import { target } from './fault.ts'
import type { Fault, Testbed, FaultContext } from './fault.ts'
import type { LinkFault, LinkFaultKind } from './peer-network.ts'

/** The range of fault durations: some end before they are detected, others outlast an election. */
const lastsMs = [300, 6000] as const

export const cuts: readonly Fault[] = [
  {
    name: 'a member is cut off',
    inject: (context) => {
      const isolated = target(context).id
      context.describe(`${isolated} is cut off`)
      return applyLinkFaults(
        context,
        cutLinks(context, ({ from, to }) => from === isolated || to === isolated),
      )
    },
  },
  {
    name: 'a member is cut off in one direction',
    inject: (context) => {
      const isolated = target(context).id
      const isMute = context.random.chance(0.5)
      context.describe(`${isolated} ${isMute ? 'is heard by nobody' : 'hears nobody'}`)
      return applyLinkFaults(
        context,
        cutLinks(context, ({ from, to }) => (isMute ? from : to) === isolated),
      )
    },
  },
  {
    name: 'two members are cut off from each other',
    inject: (context) => {
      const one = target(context).id
      const other = context.random.pick(context.members.filter(({ id }) => id !== one)).id
      context.describe(`${one} and ${other} cannot reach each other`)
      return applyLinkFaults(
        context,
        cutLinks(context, ({ from, to }) => [one, other].includes(from) && [one, other].includes(to)),
      )
    },
  },
  {
    name: 'the members are split in two',
    inject: (context) => {
      const fewer = (context.members.length - 1) / 2
      const first = context.random.whole(0, context.members.length - 1)
      const part = context.members.map((_, position) => context.members.at(first - position)?.id ?? '').slice(0, fewer)
      context.describe(`${part.join(' and ')} on one side, the others on the other`)
      return applyLinkFaults(
        context,
        cutLinks(context, ({ from, to }) => part.includes(from) !== part.includes(to)),
      )
    },
  },
]

/** Applies the link faults for a random duration, then heals them. */
export async function applyLinkFaults(context: FaultContext, troubles: readonly LinkFault[]): Promise<void> {
  const end = await context.network.addLinkFaults(troubles)
  await pause(context.random.between(...lastsMs))
  await end()
}

/** Returns the given fault for every directed link between members. */
export function onAllLinks(
  { members }: { readonly members: readonly { readonly id: string }[] },
  how: LinkFaultKind,
): readonly LinkFault[] {
  return members.flatMap(({ id: from }) =>
    members.filter(({ id }) => id !== from).map(({ id: to }) => ({ from, to, how })),
  )
}

function cutLinks(scene: Testbed, isCut: (way: LinkFault) => boolean): readonly LinkFault[] {
  return onAllLinks(scene, { kind: 'cut' }).filter(isCut)
}
