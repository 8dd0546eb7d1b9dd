// Tests the console while real nodes of the last release are upgraded one by one.
import t from 'tap'
import { current, latestRelease } from '../../support/releases/builds.ts'
import { MixedCluster } from '../../support/releases/mixed-cluster.ts'
import { column, confirm, launch, open, visit } from './browser.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())

t.test(
  'the consoles of both releases work in a mixed cluster, and show the upgrade until it is finalized',
  async (t) => {
    const cluster = await MixedCluster.start(t, latestRelease, { isSecure: false })
    const first = cluster.member(0)
    const second = cluster.member(1)
    const last = cluster.member(2)
    for (const lock of ['report', 'deploy', 'cache%2F*'])
      await last.post(`/v1/locks/${lock}/acquire`, { ttlMs: 600_000, owner: 'web-1' })
    const oldTab = await open(t, browser, `${first.url}/#/lock?name=deploy`)
    await oldTab.getByText('Held by web-1').waitFor()

    await first.switchTo(current)
    await cluster.transferTo(last)
    await oldTab.getByRole('button', { name: 'Break this lock' }).click()
    await confirm(oldTab, 'from a tab that was opened before the upgrade')
    await oldTab.getByText('This lock is not held.').waitFor()
    await oldTab.close()

    const page = await open(t, browser, first.url)
    const pending = page.getByText(`An upgrade to cluster version ${current.clusterVersion} is pending`)
    t.match(await pending.innerText(), /n2 runs Holdfast \S+ Upgrade it first/)
    await page.getByText('Replication lag as reported by the leader (n3)').waitFor()
    t.same(await column(page, 'Members', 2), ['follower', 'follower', 'leader'])

    await visit(page, { place: 'lock?name=report', heading: 'report' })
    await page.getByRole('button', { name: 'Pause' }).click()
    await confirm(page, 'wrong totals')
    await page.getByRole('button', { name: 'Resume' }).waitFor()
    await visit(page, { place: 'lock?name=cache/*', heading: 'cache/*' })
    await page.getByRole('button', { name: 'Pause' }).click()
    await confirm(page, 'only this lock')
    await page.getByRole('button', { name: 'Resume' }).waitFor()
    const other = await last.post('/v1/locks/cache%2Fprices/acquire', { ttlMs: 600_000 })
    t.match(other.body, { token: Number }, 'the prefix is not paused instead')

    await visit(page, { place: '', heading: 'All 3 members are up' })
    await second.switchTo(current)
    await last.switchTo(current)
    await pending.getByText('it will be finalized').waitFor()
    await cluster.finalize()
    await pending.waitFor({ state: 'detached' })
    t.match(await page.getByRole('main').innerText(), new RegExp(`Cluster version\\s+${current.clusterVersion}\\b`))
    await visit(page, { place: 'locks?view=flat', heading: 'Locks' })
    t.match(await column(page, 'Locks', 1), [/^cache\/\*/, /^cache\/prices/, /^report/])
  },
)
