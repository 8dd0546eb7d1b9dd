// Playwright helpers for the console tests. Page errors fail the test.
import type { Test } from 'tap'
import { chromium } from 'playwright-core'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'

export const sizes = {
  wide: { width: 1280, height: 800 },
  medium: { width: 800, height: 800 },
  narrow: { width: 375, height: 720 },
} as const

/** Launches the system's Chromium. As root its sandbox is disabled, because it is unsupported there. */
export function launch(): Promise<Browser> {
  const executablePath = process.env['CHROMIUM'] ?? '/usr/bin/chromium'
  return chromium.launch({ executablePath, chromiumSandbox: process.getuid?.() !== 0 })
}

interface Options extends BrowserContextOptions {
  /** If false, the two-second polling timer never fires, so only events update the page. */
  readonly polls?: boolean
}

const withoutPolling = `{
  const set = setTimeout
  globalThis.setTimeout = (run, ms) => (ms === 2000 ? 0 : set(run, ms))
}`

/** Opens a page. The test fails if the page runs into an error, or breaks its content security policy. */
export async function open(
  t: Test,
  browser: Browser,
  url: string,
  { polls = true, ...options }: Options = {},
): Promise<Page> {
  const context = await browser.newContext({ viewport: sizes.wide, ...options })
  t.teardown(() => context.close())
  // The machine may be busy.
  context.setDefaultTimeout(60_000)
  if (!polls) await context.addInitScript(withoutPolling)
  const page = await context.newPage()
  page.on('pageerror', (error) => t.fail(`the page ran into an error: ${error.message}`))
  page.on('console', (message) => {
    if (/Content Security Policy|Trusted/.test(message.text())) t.fail(message.text())
  })
  await page.goto(url)
  return page
}

/** Navigates to a console route and waits until the page is fully loaded. */
export async function visit(page: Page, { place, heading }: { place: string; heading: string }): Promise<void> {
  await page.goto(new URL(`#/${place}`, page.url()).href)
  await page.getByRole('heading', { level: 1, name: heading, exact: true }).waitFor()
  await page.locator('.loading').first().waitFor({ state: 'detached' })
}

/** The texts in a column of a table, counted from 1. */
export async function column(page: Page, table: string, number: number): Promise<readonly string[]> {
  const cells = page.getByRole('table', { name: table, exact: true }).locator(`td:nth-child(${number})`)
  await cells.first().waitFor({ state: 'attached' })
  return (await cells.allTextContents()).map((text) => text.trim())
}

/** Submits the open confirmation dialog with a reason, once it has loaded the consequences. */
export async function confirm(page: Page, reason: string): Promise<void> {
  await page.getByLabel('Reason').fill(reason)
  await page.locator('dialog .choice button:last-child').click()
}

/** Presses a button of the page, and returns the dialog that it opens. */
export async function openDialog(page: Page, button: string): Promise<Locator> {
  await page.getByRole('button', { name: button, exact: true }).first().click()
  const dialog = page.getByRole('dialog')
  await dialog.waitFor()
  return dialog
}

/** An expression for the texts of the boxes that overflow. */
export const tooWide = `[...document.querySelectorAll('html, .card')].filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.textContent)`
