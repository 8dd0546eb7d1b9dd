// Rolling upgrades from 2.0.0, step by step: rollback, finalization, and members that are left behind.
import t from 'tap'
import type { ReleaseInfo } from '../../../../src/codec/handshake.ts'
import type { ApiRequest, ApiResponse } from '../machines/api.ts'
import type { Machine } from '../machines/machine.ts'
import { newestRelease, previousRelease } from '../machines/releases.ts'
import { Script } from '../world/script.ts'

const finalizeAfterMs = 20_000

/** Bootstraps a cluster in which each member runs the given release. */
function bootstrap(peerVersions: readonly ReleaseInfo[]): Script {
  const script = new Script()
  for (const [position, machine] of script.world.machines.entries())
    start(machine, peerVersions[position] ?? newestRelease)
  script.until(() => script.isSettled && versionOf(script) > 1, 'the cluster is bootstrapped', finalizeAfterMs / 2)
  return script
}

function start(machine: Machine, program: ReleaseInfo): void {
  machine.flags = { ...machine.flags, releaseInfo: program, finalizeAfterMs }
  machine.start()
}

function stop(script: Script, machine: Machine): void {
  machine.stop()
  script.until(() => !machine.isUp && script.world.leader !== null && script.isSettled, `${machine.id} has stopped`)
}

function restart(script: Script, machines: readonly Machine[], program: ReleaseInfo): void {
  for (const machine of machines) {
    stop(script, machine)
    start(machine, program)
    script.until(() => script.isSettled, `${machine.id} has caught up`)
  }
}

function versionOf(script: Script): number {
  return script.world.lockChecks.state.version
}

t.test('a cluster of 2.0.0 is upgraded, rolled back, upgraded again and finalized while a lock is held', async (t) => {
  const script = bootstrap([previousRelease, previousRelease, previousRelease])
  const { machines } = script.world
  const { token } = script.hold(script.leader, { ttlMs: 600_000 })
  restart(script, machines, newestRelease)
  restart(script, machines, previousRelease)
  restart(script, machines.slice(1), newestRelease)
  script.advance(2 * finalizeAfterMs)
  t.equal(versionOf(script), previousRelease.maxVersion, 'one member still runs 2.0.0')

  restart(script, machines.slice(0, 1), newestRelease)
  script.advance(finalizeAfterMs / 2)
  t.equal(versionOf(script), previousRelease.maxVersion, 'rollback is still possible')
  script.advance(finalizeAfterMs)
  t.equal(versionOf(script), newestRelease.maxVersion)
  t.equal(script.read(script.follower), token)
})

t.test('H40 a member that missed the finalization is rejected with 2.0.0 and admitted once upgraded', async (t) => {
  const script = bootstrap([previousRelease, previousRelease, previousRelease])
  const absent = script.follower
  const others = script.world.machines.filter((machine) => machine !== absent)
  restart(script, others, newestRelease)
  stop(script, absent)
  script.replicaOf(script.leader).operators.finalize({ without: [absent.id], done: () => {} })
  script.until(() => versionOf(script) === newestRelease.maxVersion, 'the upgrade is finalized', finalizeAfterMs / 2)

  start(absent, previousRelease)
  const { token } = script.hold(script.leader, { ttlMs: 600_000 })
  script.advance(5000)
  t.equal(script.replicaOf(absent).leader, null)
  t.match(
    script.lines.join('\n'),
    /rejected this node: other_members.*2\.0\.0, which does not support cluster version 12/,
  )
  restart(script, [absent], newestRelease)
  t.equal(script.read(absent), token)
})

t.test('a cluster bootstrapped from mixed releases uses their common version at once', async (t) => {
  for (const position of [0, 1, 2]) {
    const script = bootstrap([newestRelease, newestRelease, newestRelease].with(position, previousRelease))
    t.equal(versionOf(script), previousRelease.maxVersion)
    restart(script, script.world.machines.slice(position, position + 1), newestRelease)
    script.advance(finalizeAfterMs / 2)
    t.equal(versionOf(script), previousRelease.maxVersion, 'the upgraded member can still be rolled back')
  }
})

t.test(
  'a cancellation that omits its session succeeds until the upgrade is finalized, and not afterward',
  async (t) => {
    const script = bootstrap([previousRelease, previousRelease, previousRelease])
    function call(request: ApiRequest) {
      const responses: ApiResponse[] = []
      script.world.frontend.call(script.follower.id, request, { reply: (response) => responses.push(response) })
      script.until(() => responses.length > 0, 'a response')
      return responses[0]
    }
    const { session } = Object(call({ operation: 'openSession', body: { ttlMs: 600_000 } })).body
    const params = { lock: 'members', requestId: script.requestId() }
    const body = { session, requestId: params.requestId, mode: 'shared' }
    call({ operation: 'acquireLock', params: { lock: params.lock }, body })
    restart(script, script.world.machines, newestRelease)
    t.match(call({ operation: 'cancelRequest', params }), { kind: 'ok', body: { state: 'none' } })
    script.until(() => versionOf(script) === newestRelease.maxVersion, 'the upgrade is finalized', 2 * finalizeAfterMs)
    t.match(call({ operation: 'cancelRequest', params }), { problem: { code: 'request_mismatch', field: 'session' } })
  },
)
