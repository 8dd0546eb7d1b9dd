// One view of the client. Its listener may run on another thread, so its changes have no order among the other reports.
import assert from 'node:assert/strict'
import { until } from '../../../support/processes/process-cluster.ts'
import type { Channel } from '../adapter-process.ts'
import type { ChangeReport, Report, Start, ViewedHolder } from '../protocol.ts'
import { asKind } from './scene.ts'
import type { Scene } from './scene.ts'

/** By default, a holder has no metadata, and is not revoked. */
export type ExpectedHolder = Pick<ViewedHolder, 'lock' | 'token'> & Partial<ViewedHolder>

type HolderChange = Extract<ChangeReport, ViewedHolder>

export class Viewer {
  readonly #channel: Channel
  readonly #changes: ChangeReport[] = []
  readonly #reports: Report[] = []
  #status: 'synced' | 'stale' = 'stale'

  constructor(scene: Scene, options: Partial<Start> = {}) {
    this.#channel = scene.start('view', options).channel
    this.#channel.listen((report) => (report.report === 'change' ? this.#changes : this.#reports).push(report))
  }

  /** Opens a view, by default of the cell's lock, and expects it to start with these holders. */
  static async open(scene: Scene, holders: readonly ExpectedHolder[], options: Partial<Start> = {}): Promise<Viewer> {
    const viewer = new Viewer(scene, options)
    await viewer.expectOpened(holders)
    return viewer
  }

  async expectOpened(holders: readonly ExpectedHolder[]): Promise<void> {
    await this.#nextReport('viewing')
    await this.expectHolders(holders)
    const added = await this.changesUntilSynced()
    const expected = holders.map((holder) => changeOf('added', holder))
    assert.deepEqual(new Set(added), new Set(expected))
  }

  /** Passes over `stale` and `synced`, because a busy machine can cause an election at any time. */
  async expectChange(type: HolderChange['type'], holder: ExpectedHolder): Promise<void> {
    let change = await this.#nextChange()
    while (!('lock' in change)) change = await this.#nextChange()
    assert.deepEqual(change, changeOf(type, holder))
  }

  async expectStale(): Promise<void> {
    assert.equal((await this.#nextChange()).type, 'stale')
  }

  async changesUntilSynced(): Promise<HolderChange[]> {
    const changes: HolderChange[] = []
    for (let change = await this.#nextChange(); 'lock' in change; change = await this.#nextChange())
      changes.push(change)
    assert.equal(this.#status, 'synced')
    return changes
  }

  /** Reads the view, which must list the holders in this order. */
  async expectHolders(holders: readonly ExpectedHolder[], status: { readonly synced?: boolean } = {}): Promise<void> {
    this.#channel.send({ command: 'check' })
    const viewed = await this.#nextReport('viewed')
    assert.deepEqual(viewed.holders.map(withDefaults), holders.map(withDefaults))
    assert.equal(viewed.synced, status.synced ?? viewed.synced, 'the view says whether it is up to date')
  }

  assertNoReport(why: string): void {
    assert.deepEqual([...this.#changes, ...this.#reports], [], why)
  }

  /** Returns the code with which the view has ended. */
  async settled(): Promise<string | null> {
    return (await this.#nextReport('settled')).code
  }

  /** Closes the view, which must have no further change of a holder to report. */
  async close(): Promise<void> {
    this.#channel.send({ command: 'stop' })
    assert.equal(await this.settled(), null)
    assert.deepEqual(
      this.#changes.filter((change) => 'lock' in change),
      [],
    )
  }

  async closeClient(): Promise<void> {
    this.#channel.send({ command: 'close' })
    await this.#channel.closed()
  }

  async #nextChange(): Promise<ChangeReport> {
    const change = await until('the listener is called', async () => this.#changes.shift())
    if ('lock' in change) return changeOf(change.type, change)
    assert.notEqual(change.type, this.#status, 'stale and synced alternate')
    this.#status = change.type
    return change
  }

  async #nextReport<Kind extends Report['report']>(kind: Kind): Promise<Extract<Report, { report: Kind }>> {
    return asKind(await until(`the view reports ${kind}`, async () => this.#reports.shift()), kind)
  }
}

export function changeOf(type: HolderChange['type'], holder: ExpectedHolder): HolderChange {
  return { report: 'change', type, ...withDefaults(holder) }
}

function withDefaults({ lock, token, metadata, revoked = false }: ExpectedHolder): ViewedHolder {
  return { lock, token, metadata: metadata ?? {}, revoked }
}
