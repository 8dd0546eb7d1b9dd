// Faults of members' processes and disks. Each ends when all members are ready again.
import { closeSync, openSync, readdirSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { call } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { target } from './fault.ts'
import type { Fault, FaultContext } from './fault.ts'
import type { Member } from './member.ts'
import { onAllLinks } from './network-faults.ts'

export const processFaults: readonly Fault[] = [
  {
    name: 'a member is killed',
    async inject(context) {
      const member = target(context)
      context.describe(`${member.id} is killed`)
      await member.kill()
      await pause(context.random.pick([0, context.random.between(0, 3000)]))
      await member.restart()
    },
  },
  {
    name: 'all members are killed at once',
    async inject({ members }) {
      await Promise.all(members.map((member) => member.kill()))
      await Promise.all(members.map((member) => member.restart()))
    },
  },
  {
    name: 'a member is stopped and continues',
    async inject(context) {
      const member = target(context)
      context.describe(`${member.id} is stopped`)
      await member.freeze(context.random.between(500, 6000))
      await member.node.ready()
    },
  },
  {
    name: 'the leader is stopped for longer than its clients wait',
    async inject({ leader, describe }) {
      const member = leader()
      describe(`${member.id} is stopped`)
      await member.freeze(5000)
      await member.node.ready()
    },
  },
  {
    name: 'a machine loses power',
    async inject(context) {
      const member = target(context)
      context.describe(`${member.id} disappears without closing its connections`)
      const ways = onAllLinks(context, { kind: 'cut' }).filter(({ from, to }) => from === member.id || to === member.id)
      const heal = await context.network.addLinkFaults(ways)
      await member.kill()
      member.start()
      await heal()
      await member.node.ready()
    },
  },
  {
    name: 'a member is restarted properly',
    async inject(context) {
      const member = target(context)
      context.describe(`${member.id} is restarted`)
      await member.stop()
      await member.restart()
    },
  },
  {
    name: 'all members are restarted in turn',
    async inject({ members }) {
      for (const member of members) {
        await member.stop()
        await member.restart()
      }
    },
  },
  {
    name: 'leadership is handed over',
    async inject(context) {
      const from = context.leader()
      const to = context.random.pick(context.members)
      context.describe(`leadership is to move from ${from.id} to ${to.id}`)
      // The leadership transfer is allowed to fail, because other faults may be active.
      await call(`${from.node.url}/v1/cluster/transfer`, { body: { to: to.id }, timeoutMs: 10_000 }).catch(() => {})
    },
  },
  {
    name: 'a wiped disk is replaced',
    async inject(context) {
      const member = target(context)
      context.describe(`the disk of ${member.id} is wiped and replaced`)
      await member.kill()
      // The data directory may be a mount point, so only its contents are deleted.
      const directory = member.node.directory
      for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true })
      member.start()
      await member.expectExit('stranger')
      await admit(member, context)
      await member.restart()
    },
  },
]

/** Returns a fault that fills the member's disk. Its data must be on its own small file system. */
export function fullDisk(member: Member): Fault {
  return {
    name: 'a disk is full',
    async inject({ describe }) {
      describe(`the disk of ${member.id} is full`)
      const filler = join(member.node.directory, 'filler')
      fill(filler)
      await member.expectExit('write_failed')
      rmSync(filler)
      await member.restart()
    },
  }
}

/**
 * Transient statuses of a replace request: the member still seems to be up, another replacement is pending, or there is
 * no leader.
 */
const transientStatuses: readonly number[] = [404, 409, 503]

/** Registers the member's new disk with the cluster. The rejected process printed the disk ID in its last log line. */
async function admit(member: Member, { members, random }: FaultContext): Promise<void> {
  const diskId = /"incarnation":"([0-9a-f]{32})"/.exec(member.lastLogLine)?.[1]
  if (diskId === undefined) throw new Error(`${member.id} named no disk: ${member.lastLogLine}`)
  const { status, text } = await until(`the new disk of ${member.id} counts`, async () => {
    const { url } = random.pick(members.filter((other) => other !== member)).node
    const response = await call(`${url}/v1/cluster/members/${member.id}/replace`, {
      body: { incarnation: diskId },
      timeoutMs: 8000,
    })
    return transientStatuses.includes(response.status) ? null : response
  })
  if (status !== 200) throw new Error(`${member.id} is not admitted: ${status} ${text}`)
  // Wait for all members. One that has not seen the commit still rejects the disk, and may be the only reachable one.
  for (const other of members.filter((each) => each !== member))
    await until(`${other.id} knows the new disk of ${member.id}`, async () =>
      JSON.stringify(await other.node.view()).includes(diskId),
    )
}

/** Fills the file system completely with one file. */
function fill(path: string): void {
  const file = openSync(path, 'w')
  try {
    for (let size = 1024 * 1024; size >= 1; size /= 2) writeUntilFull(file, Buffer.alloc(size))
  } finally {
    closeSync(file)
  }
}

function writeUntilFull(file: number, bytes: Buffer): void {
  try {
    while (writeSync(file, bytes) > 0);
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error
  }
}
