// A call of `runInSession`, with the session and the member lock of its latest work.
import assert from 'node:assert/strict'
import type { Adapter } from '../adapter-process.ts'
import type { Report, Start } from '../protocol.ts'
import type { Caller, Scene } from './scene.ts'

/** A client that is about to do something wrong does it within this time, which exceeds the jitter of a reopening. */
export const quietMs = 1500

export class SessionWork {
  readonly caller: Caller
  /** The ID of the latest work's session. */
  session = ''
  /** The token of the latest work's member lock, or 0. */
  token = 0
  readonly #scene: Scene

  constructor(scene: Scene, options: Partial<Start> = {}, adapter?: Adapter) {
    this.#scene = scene
    this.caller = scene.start('runInSession', options, adapter)
  }

  /** Starts the call, and waits until its work runs. */
  static async start(scene: Scene, options: Partial<Start> = {}): Promise<SessionWork> {
    const work = new SessionWork(scene, options)
    await work.started()
    return work
  }

  /** Like `start`, with the cell's lock as the member lock. */
  static join(scene: Scene, options: Partial<Start> = {}): Promise<SessionWork> {
    return SessionWork.start(scene, { member: true, ...options })
  }

  async started(): Promise<void> {
    await this.#accept(await this.caller.next('started'))
  }

  async startedAfterErrors(): Promise<void> {
    await this.#accept(await this.caller.nextAfterErrors('started'))
  }

  /** Lets stopped work return, and expects new work. */
  async restart(): Promise<void> {
    this.caller.channel.send({ command: 'return' })
    await this.started()
  }

  /** Lets live work return, which ends the call and closes its session. */
  async finish(): Promise<void> {
    await this.caller.finish()
    await this.assertClosed()
  }

  async assertClosed(): Promise<void> {
    assert.equal(await this.#scene.operator.isOpen(this.session), false, 'the session of the old work is closed')
  }

  async #accept({ session, token }: Extract<Report, { report: 'started' }>): Promise<void> {
    assert(session !== undefined && session !== this.session, 'each call of the work has a new session')
    assert(token === 0 || token > this.token, 'each join has a higher token')
    await this.assertClosed()
    this.session = session
    this.token = token
  }
}
