// Rolling upgrades from 0.2.0, step by step: rollback, finalization, and members that are left behind.
import t from 'tap'
import type { Program } from '../../../src/codec/introduction.ts'
import type { Machine } from '../machines/machine.ts'
import { newestProgram, previousProgram } from '../machines/programs.ts'
import { Script } from '../world/script.ts'

const finalizeAfterMs = 20_000

/** Bootstraps a cluster in which each member runs the given release. */
function bootstrap(programs: readonly Program[]): Script {
  const script = new Script()
  for (const [position, machine] of script.world.machines.entries()) start(machine, programs[position] ?? newestProgram)
  script.until(() => script.isSettled && versionOf(script) > 1, 'the cluster is bootstrapped', finalizeAfterMs / 2)
  return script
}

function start(machine: Machine, program: Program): void {
  machine.flags = { ...machine.flags, program, finalizeAfterMs }
  machine.start()
}

function stop(script: Script, machine: Machine): void {
  machine.stop()
  script.until(() => !machine.isUp && script.world.leader !== null && script.isSettled, `${machine.id} has stopped`)
}

function restart(script: Script, machines: readonly Machine[], program: Program): void {
  for (const machine of machines) {
    stop(script, machine)
    start(machine, program)
    script.until(() => script.isSettled, `${machine.id} has caught up`)
  }
}

function versionOf(script: Script): number {
  return script.world.lockChecks.state.version
}

t.test('a cluster of 0.2.0 is upgraded, rolled back, upgraded again and finalized while a lock is held', async (t) => {
  const script = bootstrap([previousProgram, previousProgram, previousProgram])
  const { machines } = script.world
  const { token } = script.hold(script.leader, { ttlMs: 600_000 })
  restart(script, machines, newestProgram)
  restart(script, machines, previousProgram)
  restart(script, machines.slice(1), newestProgram)
  script.pass(2 * finalizeAfterMs)
  t.equal(versionOf(script), previousProgram.knows, 'one member still runs 0.2.0')

  restart(script, machines.slice(0, 1), newestProgram)
  script.pass(finalizeAfterMs / 2)
  t.equal(versionOf(script), previousProgram.knows, 'rollback is still possible')
  script.pass(finalizeAfterMs)
  t.equal(versionOf(script), newestProgram.knows)
  t.equal(script.read(script.follower), token)
})

t.test('H40 a member that missed the finalization is rejected with 0.2.0 and admitted once upgraded', async (t) => {
  const script = bootstrap([previousProgram, previousProgram, previousProgram])
  const absent = script.follower
  const others = script.world.machines.filter((machine) => machine !== absent)
  restart(script, others, newestProgram)
  stop(script, absent)
  script.replicaOf(script.leader).finalize({ without: [absent.id], done: () => {} })
  script.until(() => versionOf(script) === newestProgram.knows, 'the upgrade is finalized', finalizeAfterMs / 2)

  start(absent, previousProgram)
  const { token } = script.hold(script.leader, { ttlMs: 600_000 })
  script.pass(5000)
  t.equal(script.replicaOf(absent).leader, null)
  t.match(script.lines.join('\n'), /refuses this node: other_members/)
  restart(script, [absent], newestProgram)
  t.equal(script.read(absent), token)
})

t.test('a cluster bootstrapped from mixed releases uses their common version at once', async (t) => {
  for (const position of [0, 1, 2]) {
    const script = bootstrap([newestProgram, newestProgram, newestProgram].with(position, previousProgram))
    t.equal(versionOf(script), previousProgram.knows)
    restart(script, script.world.machines.slice(position, position + 1), newestProgram)
    script.pass(finalizeAfterMs / 2)
    t.equal(versionOf(script), previousProgram.knows, 'the upgraded member can still be rolled back')
  }
})
