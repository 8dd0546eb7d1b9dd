// Saves screenshots of every page at three widths, light and dark, in build/screenshots. With `--docs` it also updates
// the screenshots in the documentation.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Page, Route } from 'playwright-core'
import { TestCluster } from '../../../src/testing/index.ts'
import { launch, sizes, visit } from './browser.ts'
import { addDeadlock, addLongTexts, fill, pages, pagesWith, pagesWithLongTexts } from './sample-data.ts'
import { startKeyedNode } from './keyed-node.ts'

const directory = 'build/screenshots'
const schemes = ['light', 'dark'] as const

mkdirSync(directory, { recursive: true })
await using cluster = await TestCluster.start()
await using browser = await launch()
const session = await fill(leaderUrl(), () => sleep(700))
const page = await browser.newPage()
await page.goto(leaderUrl())
if (process.argv.includes('--docs')) await shootForDocs()

await addLongTexts(leaderUrl())
for (const [name, place] of Object.entries({ ...pagesWith(session), ...pagesWithLongTexts })) {
  await visit(page, place)
  await shoot(name)
}
await visit(page, pages.lock)
await page.getByRole('button', { name: 'Break this lock' }).click()
await shoot('question')
await visit(page, pagesWithLongTexts.semaphore)
await page.getByRole('button', { name: 'Revoke' }).first().click()
await page.getByText('The whole session').waitFor()
await shoot('revoke-question')
await visit(page, pages.group)
await page.getByRole('button', { name: 'Pause', exact: true }).click()
await page.getByLabel('Stop running work').check()
await page.getByText('The whole session').first().waitFor()
await shoot('pause-question')

await addDeadlock(leaderUrl())
await visit(page, { place: 'lock?name=accounts/17', heading: 'accounts/17' })
await page.getByRole('heading', { name: 'Suspected deadlock' }).waitFor()
await shoot('deadlock')

await using operator = cluster.client({ owner: 'ops@bastion' })
await operator.pause('accounts/', { reason: 'ledger migration', durationMs: 7_200_000 })
await page.getByText('ledger migration').waitFor()
await shoot('paused-lock')
await visit(page, pages.cluster)
await page.getByText('ledger migration').waitFor()
await shoot('pauses')
await operator.resume('accounts/')
for (const [name, scope] of [
  ['job', 'jobs/nightly-report'],
  ['group', 'orders/partitions/'],
] as const) {
  await operator.pause(scope, { reason: 'incident 4711' })
  await visit(page, pages[name])
  await page.getByText('incident 4711').waitFor()
  await shoot(`paused-${name}`)
  await operator.resume(scope)
}

await visit(page, { place: 'locks?prefix=partitions/&sort=name', heading: 'Locks' })
await shoot('folder')
await page.route('**/v1/cluster?*', withCertificates)
await visit(page, pages.cluster)
await page.getByText('Expiring certificates').waitFor()
await shoot('certificates')
await page.unrouteAll({ behavior: 'ignoreErrors' })

await visit(page, pages.cluster)
for (const node of cluster.nodes) cluster.partition([node])
await page.getByText('only 1 of 3').waitFor()
await shoot('trouble')

const data = mkdtempSync(join(tmpdir(), 'holdfast-screenshots-'))
const keyed = await startKeyedNode(data)
await page.goto(keyed.url)
await page.getByRole('heading', { name: 'Sign in' }).waitFor()
await shoot('sign-in')
await keyed.kill()
rmSync(data, { recursive: true })
process.stdout.write(`${directory}\n`)

function leaderUrl(): string {
  return cluster.endpoints.at(cluster.nodes.indexOf(cluster.leader ?? '')) ?? ''
}

/** A test cluster has no TLS, so this adds certificates to its response: one expired, one expiring and one valid. */
async function withCertificates(route: Route): Promise<void> {
  const json = await (await route.fetch()).json()
  for (const [index, days] of [-1, 12.5, 300].entries()) {
    const expiresInMs = days * 86_400_000
    json.members[index].certificates = [{ port: 'peer', expiresInMs, expiresAt: new Date(Date.now() + expiresInMs) }]
  }
  await route.fulfill({ json })
}

async function shoot(name: string): Promise<void> {
  for (const [size, viewport] of Object.entries(sizes)) {
    await page.setViewportSize(viewport)
    await shootLightAndDark(page, `${directory}/${name}-${size}`, { fullPage: !name.endsWith('question') })
  }
}

async function shootForDocs(): Promise<void> {
  await using sharp = await browser.newPage({ viewport: { width: 1140, height: 640 }, deviceScaleFactor: 2 })
  await sharp.goto(leaderUrl())
  for (const name of ['lock', 'locks', 'cluster'] as const) {
    await visit(sharp, pages[name])
    await sharp.getByText('· live').waitFor()
    await shootLightAndDark(sharp, `docs/pictures/${name}`, { fullPage: name === 'cluster' })
  }
}

async function shootLightAndDark(shown: Page, path: string, { fullPage }: { fullPage: boolean }): Promise<void> {
  for (const colorScheme of schemes) {
    await shown.emulateMedia({ colorScheme })
    await shown.screenshot({ path: `${path}-${colorScheme}.png`, fullPage })
  }
}
