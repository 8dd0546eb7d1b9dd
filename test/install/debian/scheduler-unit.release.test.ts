// Runs the manual's unit for `holdfast schedule` under a real systemd, and restarts it during a run.
import t from 'tap'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { executedOnce, workDirectory } from '../../drill/ledger.ts'
import { recipe } from '../../drill/recipes.ts'
import { dailyAt, minutesAgo } from '../../drill/times.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { hostShell, installed } from '../shell.ts'
import { bootDebian } from './booted-debian.ts'

t.setTimeout(600_000)

const run = minutesAgo(1)
const unit = recipe(
  { heading: 'CLI and systemd', language: 'ini' },
  {
    'http://10.0.0.1:7100,http://10.0.0.2:7100,http://10.0.0.3:7100': 'http://127.0.0.1:7101',
    '30 2 * * *': dailyAt(run),
  },
)
const shared = temporaryDirectory(t)
writeFileSync(join(shared, 'report.service'), unit)
cpSync(workDirectory, join(shared, 'app'), { recursive: true })
await hostShell(
  `node scripts/pack/debian.mjs --node '${installed.node}/bin/node' --compression none --into '${shared}'`,
)
const debian = await bootDebian(t, shared)
await debian(`dpkg --install holdfast_*.deb; systemctl start holdfast
  useradd --system app; cp -r app /opt; chown app /opt/app
  cp report.service /etc/systemd/system`)

const logged = (text: string) =>
  until(`the unit logs "${text}"`, async () => (await debian('journalctl --unit report')).includes(text), 200)

t.test('systemd accepts the unit, and waits longer than the drain time', async (t) => {
  t.equal(await debian('systemd-analyze verify report.service 2>&1'), '')
  t.equal(await debian('systemctl show -P TimeoutStopUSec report'), '11min')
})

t.test('a restart during a run lets the run finish', async (t) => {
  await debian('touch /opt/app/hold; systemctl enable --now report')
  await logged('started with token')
  const restarted = debian('systemctl restart report')
  await logged('draining')
  await debian('rm /opt/app/hold')
  await restarted
  t.match(JSON.parse(await debian('holdfast runs report --json')), { runs: [{ state: 'done', attempt: 1 }] })
  t.equal(await debian('cut -d " " -f 2- /opt/app/ledger'), executedOnce(run).join('\n'))
  t.equal(await debian('systemctl stop report; systemctl show -P Result report'), 'success')
})
