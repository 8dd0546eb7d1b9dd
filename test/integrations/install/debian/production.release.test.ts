// Follows "Deploy to production" as printed, on six Debian machines with systemd and SSH. Each block runs where its first
// line says. Each test depends on the state that the previous one left.
import t from 'tap'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { executedOnce, workDirectory } from '../../../search/drill/ledger.ts'
import { fromRoot, root } from '../../../support/checkout.ts'
import { blocksOf, commandsBelow, productionGuide } from '../../../support/docs/pages.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { hostShell, installed } from '../shell.ts'
import { bootDebian, connect } from './booted-debian.ts'
import type { Machine } from './booted-debian.ts'
import type { Shell } from '../shell.ts'

t.setTimeout(1_200_000)

const shared = temporaryDirectory(t)
cpSync(workDirectory, join(shared, 'app'), { recursive: true })
await hostShell(
  `node scripts/pack/debian.mjs --node '${installed.node}/bin/node' --compression none --into '${shared}'`,
)

const nodes = ['locks1.example', 'locks2.example', 'locks3.example']
const hosts = new Map<string, Machine>()
for (const name of [...nodes, 'ops.example', 'app.example']) hosts.set(name, await bootDebian(t, shared))
const desk = await bootDebian(t, shared)
await connect(desk, hosts)
await desk.shell('dpkg --install holdfast_*.deb; mkdir ~/cluster; cp holdfast_*.deb ~/cluster; touch ~/state')

/** Keeps its variables between calls, like the reader's shell. */
const workstation: Shell = (commands) => desk.shell(`cd ~/cluster; . ~/state\n${commands}\nexport -p >~/state`)

function hostNamed(name: string): Machine {
  const host = hosts.get(name)
  if (host === undefined) throw new Error(`there is no host ${name}`)
  return host
}
const ops = hostNamed('ops.example').shell
const app = hostNamed('app.example').shell

const followed: string[] = []
async function follow(heading: string): Promise<string> {
  const outputs: string[] = []
  for (const block of commandsBelow(productionGuide, heading).split(/^(?=# On )/m)) {
    const place = /^# On (.*)/.exec(block)?.[1] ?? ''
    outputs.push(await (place === 'the workstation' ? workstation : hostNamed(place).shell)(block))
    followed.push(block)
  }
  return outputs.join('\n')
}

// These callers start before the package is installed.
const anonymousCallers = nodes.map((name) => {
  const program = [process.execPath, fromRoot('test/integrations/install/debian/anonymous-caller.ts')]
  const child = spawnForTest('nsenter', ['--net', `--target=${hostNamed(name).pid}`, ...program])
  t.teardown(() => void child.kill('SIGKILL'))
  const caller = { name, output: '' }
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text: Buffer) => (caller.output += text.toString()))
  return caller
})

t.test('the first three steps start a cluster that only the administrator can use', async (t) => {
  await follow('1. Install the package')
  await follow('2. Create certificates and an administrator key')
  const status = await follow('3. Start the nodes')
  t.same(status.match(/(?<=^n\d +)(leader|follower)/gm)?.sort(), ['follower', 'follower', 'leader'])
  t.equal(status.match(/^n\d can /gm)?.length, 3, 'the rolling restart reaches every node')
  t.match(await workstation('holdfast whoami'), /admin.*administer/s)
  const alone = await workstation('holdfast status --endpoints https://locks1.example:7100')
  t.equal(alone.match(/^n\d +(leader|follower)/gm)?.length, 3, 'the advertised addresses match the certificates')
  for (const name of nodes) t.equal(await hostNamed(name).shell('systemctl is-enabled holdfast'), 'enabled')
})

t.test('the key of the application holds only its own locks', async (t) => {
  await follow('4. Create identities')
  t.equal(await workstation('HOLDFAST_KEY_FILE=billing.key holdfast run billing/x -- echo held'), 'held')
  await t.rejects(workstation('HOLDFAST_KEY_FILE=billing.key holdfast run payroll -- true'), /ended with 117/)
})

t.test('Prometheus scrapes every node, and evaluates every alert', async (t) => {
  await follow('5. Load the alerts into Prometheus')
  const api = async (path: string) => JSON.parse(await workstation(`curl -fsg 'ops.example:9090/api/v1/${path}'`)).data
  const certificates = async () => (await api('query?query=holdfast_certificate_expires_timestamp_seconds')).result
  await until('both certificates of all nodes are known', async () => (await certificates()).length === 6, 1000)
  const { activeTargets } = await api('targets')
  t.same(
    activeTargets.map(({ scrapeUrl, health }: Record<string, string>) => `${scrapeUrl} ${health}`).sort(),
    nodes.map((name) => `https://${name}:7100/metrics up`),
  )
  const rules = await until(
    'all rules have been evaluated',
    async () => {
      const { groups }: { groups: { rules: Record<string, string>[] }[] } = await api('rules?type=alert')
      const all = groups.flatMap((group) => group.rules)
      return all.every(({ health }) => health !== 'unknown') && all
    },
    1000,
  )
  const alerts = readFileSync(join(root, 'docs/monitoring/alerts.yml'), 'utf8').match(/(?<=- alert: )\w+/g)
  t.same(rules.map(({ name, health }) => `${name} ${health}`).sort(), alerts?.map((name) => `${name} ok`).sort())
})

t.test('the timer saves a backup that verifies, and only a successful backup deletes old ones', async (t) => {
  t.match(await follow('6. Schedule backups'), 'can be restored')
  t.equal(await ops('systemctl is-enabled holdfast-backup.timer'), 'enabled')
  t.match(await ops('systemctl show -P TimersCalendar holdfast-backup.timer'), 'OnCalendar=*-*-* *:00:00')
  const directory = '/var/lib/holdfast/backups'
  await ops(`systemctl stop holdfast-backup.timer holdfast-backup.service; cd ${directory}; rm ./*
    touch -d '50 hours ago' old.backup; touch -d '49 hours ago' "operator's.backup"
    touch -d '47 hours ago' recent.backup`)

  await ops('mv /etc/holdfast/backup.key ~')
  await t.rejects(ops('systemctl start holdfast-backup.service'))
  t.equal(await ops(`ls ${directory}`), "old.backup\noperator's.backup\nrecent.backup")
  await ops('mv ~/backup.key /etc/holdfast')

  const { token } = JSON.parse(await workstation('holdfast acquire before-backup --ttl 1h --json'))
  // A timer whose last run is over an hour old is due at once.
  await ops(`touch -d '2 hours ago' /var/lib/systemd/timers/stamp-holdfast-backup.timer
    systemctl start holdfast-backup.timer`)
  await until('the timer has run', () => ops(`test ! -e ${directory}/old.backup`), 200)
  const verified = await ops(`holdfast verify-backup --json "$(ls ${directory}/holdfast-*.backup | head -n 1)"`)
  t.ok(JSON.parse(verified).nextToken > token, 'the backup includes the latest grant')
  await t.resolves(ops(`test -e ${directory}/recent.backup`))
})

t.test('the application runs its job with its own key, and drains when systemd stops it', async (t) => {
  const logged = (text: string) =>
    until(`the unit logs "${text}"`, async () => (await app('journalctl --unit report')).includes(text), 200)
  await app('cp -r app /opt; chmod 777 /opt/app; touch /opt/app/hold')
  await follow('7. Deploy an application')
  t.equal(await app('systemd-analyze verify report.service 2>&1'), '')
  t.equal(await app('systemctl show -P TimeoutStopUSec report'), '11min', 'systemd waits longer than the drain time')
  await until('the job is listed', async () => (await workstation('holdfast jobs')).includes('billing/report'), 200)
  // In the hour after 02:30 UTC, the scheduler catches up on that run by itself.
  const isCatchingUp = (Date.now() - 2.5 * 3_600_000) % 86_400_000 < 3_600_000
  if (!isCatchingUp) await workstation('holdfast run-now billing/report')
  const run = await until('the run starts', () => app('grep -Po "(?<= started )[^ ]*" /opt/app/ledger'), 200)
  t.match(JSON.parse(await workstation('holdfast show billing/report --json')), { holders: [{ identity: 'billing' }] })

  const stopped = app('systemctl stop report')
  await logged('draining')
  await app('rm /opt/app/hold')
  await stopped
  t.equal(await app('cut -d " " -f 2,3 /opt/app/ledger'), executedOnce(run).join('\n'))
  t.match(JSON.parse(await workstation('holdfast runs billing/report --json')), {
    runs: [{ state: 'done', attempt: 1 }],
  })
  t.equal(await app('systemctl show -P Result report'), 'success')
})

t.test('every block of the page has run', async (t) => {
  t.same(
    followed,
    blocksOf(productionGuide).map(({ text }) => text),
  )
})

t.test('each host has only its own keys, and only the service that needs a key can read it', async (t) => {
  const keysOn = (name: string) =>
    hostNamed(name).shell(`find /etc/holdfast /root -name '*.key' -printf '%f %u:%g %m\\n' | sort`)
  for (const [position, name] of nodes.entries()) t.equal(await keysOn(name), `n${position + 1}.key root:holdfast 640`)
  t.equal(await keysOn('ops.example'), 'backup.key holdfast:root 600\nprometheus.key prometheus:root 600')
  t.equal(await keysOn('app.example'), 'billing.key app:root 600')
  const secrets = await workstation(`grep -rlE 'PRIVATE KEY|^hf_' --exclude='*.deb' * | sort | xargs stat -c '%n %a'`)
  const owners = ['admin', 'backup', 'billing', 'prometheus', 'tls/ca', 'tls/n1', 'tls/n2', 'tls/n3']
  t.same(
    secrets.split('\n'),
    owners.map((owner) => `${owner}.key 600`),
  )
})

t.test('a node that has lost its data waits until its disk is replaced', async (t) => {
  const { shell } = hostNamed('locks3.example')
  await shell('systemctl stop holdfast; rm -r /var/lib/holdfast/node; systemctl start --no-block holdfast')
  const logged = () => shell(`journalctl -u holdfast | grep -Po -m 1 'holdfast replace-disk n3 \\w+'`)
  await workstation(await until('the node logs the remedy', logged, 200))
  const state = () => shell('systemctl show -P ActiveState holdfast')
  await until('the node has started or failed', async () => (await state()) !== 'activating', 200)
  t.equal(await state(), 'active')
})

t.test('no node has ever served a caller without a key', async (t) => {
  for (const { name, output } of anonymousCallers) {
    const { shell } = hostNamed(name)
    // Without a quorum, a node rejects an unknown caller with 503.
    const outcomes = output.replace('https://127.0.0.1:7100 503\n', '').trim().split('\n')
    t.same(outcomes.sort(), ['http://127.0.0.1:7100 400', 'https://127.0.0.1:7100 401'], name)
    // A restart can interrupt a handshake between members, and the warning about that suspects the certificate.
    const log = await shell(`journalctl -u holdfast | grep -v 'a peer closed its connection during the TLS handshake'`)
    t.notMatch(log, /"level":[56]0|certificate|non-loopback|Failed to kill/)
    t.match(await shell('cat /var/log/holdfast/audit.log'), /unauthenticated/)
    const acquire = `curl -s --cacert tls/ca.pem --json {} https://${name}:7100/v1/locks/x/acquire`
    t.match(JSON.parse(await workstation(acquire)), { code: 'unauthenticated' })
  }
})

t.test('removing the package keeps the keys and the audit log', async (t) => {
  const { shell } = hostNamed('locks1.example')
  await shell(commandsBelow('docs/operations/install/debian.md', 'Uninstall'))
  t.equal(await shell('stat -c %U:%G /etc/holdfast/n1.key /var/log/holdfast/audit.log | uniq'), 'root:root')
})
