// The membership scenario: under load, three members grow to five, the leader's host is lost and replaced, and the
// cluster shrinks to three again. The clients' history is checked as in a chaos round. Timings depend on the machine,
// so they are only printed.
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../../support/processes/process-cluster.ts'
import { instant } from '../clients/instant.ts'
import { checkHistory } from '../check-history.ts'
import type { Member } from '../member.ts'
import { NamespacedNetwork } from '../namespaced-network.ts'
import { checkRecovery, acquireLongLived } from '../recovery.ts'
import { isResponse } from '../report/stats.ts'
import { exitWithParent } from '../sandbox.ts'
import { Timeline } from '../timeline.ts'
import { Hosts } from './hosts.ts'
import { Load } from './load.ts'

/** Each step is observed for at least `stepMs`, and for `afterMs` after it completes. */
const stepMs = 3000
const afterMs = 1000

const directory = process.argv[2] ?? ''
exitWithParent()
const timeline = new Timeline()
const network = await NamespacedNetwork.create({ size: 6, directory, program: null })
const hosts = await Hosts.start(network.nodes, { initialCount: 3, directory, timeline })
const lasting = await acquireLongLived(hosts.nodes)
const load = new Load(network.nodes.map(({ url }) => url))

try {
  await Promise.race([runScenario(), timeline.broken])
} catch (error) {
  if (timeline.violations.length === 0) timeline.breach(String(error))
}
const violations = [...timeline.violations, ...checkHistory(load.records)]
for (const breach of violations) console.log(`BREACH ${breach}`)
console.log(`${load.records.filter(isResponse).length} answers to contending clients were judged`)
const failed = Math.min(1, violations.length)
console.log(`# { total: 1, pass: ${1 - failed}, fail: ${failed} }`)
process.exit(failed)

async function runScenario(): Promise<void> {
  console.log(row('', 'grants', 'longest gap', 'p99'))
  await step('warming up', () => pause(2 * stepMs))
  await step('three members')
  await step('a fourth is added', () => hosts.add())
  await step('a fifth is added', () => hosts.add())
  await step('five members')
  const lost = await hosts.leader()
  await step("the leader's cable is pulled", async () => {
    network.plug(lost.id, false)
    hosts.giveUp(lost)
    await hosts.leader()
  })
  await until(
    'a replacement is refused while the lost one counts',
    async () => (await hosts.askToAdd()).body['code'] === 'majority_at_risk',
  )
  await step('it is removed', () => hosts.remove(lost))
  await step('another is added', () => hosts.add())
  const leader = await hosts.leader()
  await step('a follower is removed', () => retire(hosts.members.find((member) => member !== leader) ?? leader))
  await step('the leader is removed', async () => retire(await hosts.leader()))
  await step('the lost host turns up', () => {
    network.plug(lost.id, true)
    return lost.expectExit('removed')
  })
  const { members, nodes } = hosts
  await checkRecovery({ members, network: { nodes }, clientProcesses: load }, { timeline, lasting })
}

function retire(member: Member): Promise<unknown> {
  return Promise.all([member.expectExit('removed'), hosts.remove(member)])
}

async function step(what: string, act: () => Promise<unknown> = async () => {}): Promise<void> {
  const began = instant()
  await Promise.all([act().then(() => pause(afterMs)), pause(stepMs)])
  const ended = instant()
  await until(`locks are granted after this: ${what}`, async () => load.paceSince(ended).grants > 0)
  const { grants, gapMs, p99Ms } = load.paceSince(began)
  console.log(row(what, String(grants), `${gapMs.toFixed(0)} ms`, `${p99Ms.toFixed(1)} ms`))
}

function row(what: string, ...stats: readonly string[]): string {
  return what.padEnd(30) + stats.map((figure) => figure.padStart(13)).join('')
}
