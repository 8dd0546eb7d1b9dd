// A minimal client for multiplexed connections, as a user would write it from the documentation.
import type { Socket } from 'node:net'
import type { Test } from 'tap'
import type { App } from '../../../../src/http/server.ts'
import type { Body } from '../../../support/http/calling.ts'
import { listen, open } from '../../../support/http/raw-connection.ts'

export const offer =
  'GET /v1/calls HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: holdfast-calls\r\nHoldfast-Api: 7\r\n\r\n'

export interface LineAnswer {
  readonly id?: number
  readonly status?: number
  readonly index?: number
  readonly retryAfterS?: number
  readonly body?: Body
  readonly events?: readonly { readonly type: string }[]
  readonly cluster?: string | null
  readonly leader?: string | null
  readonly closed?: string
  readonly renew?: object
}

export class LineClient {
  readonly socket: Socket
  /** All lines that have arrived. */
  readonly lines: LineAnswer[] = []
  readonly isClosed: Promise<void>
  #rest = ''
  #next: (() => void)[] = []

  private constructor(socket: Socket) {
    this.socket = socket
    this.isClosed = new Promise((resolve) => {
      socket.once('close', () => {
        this.#wake()
        resolve()
      })
    })
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => this.#onText(chunk.toString()))
  }

  /** Resolves when the protocol is switched. */
  static async to(t: Test, app: App, key?: string): Promise<LineClient> {
    const socket = await open(await listen(app))
    t.teardown(() => socket.destroy())
    const client = new LineClient(socket)
    const authorization = key === undefined ? '' : `Authorization: Bearer ${key}\r\n`
    socket.write(offer.replace('Holdfast-Api', `${authorization}Holdfast-Api`))
    await client.find(({ leader }) => leader !== undefined)
    return client
  }

  send(...calls: readonly unknown[]): void {
    this.socket.write(calls.map((call) => `${typeof call === 'string' ? call : JSON.stringify(call)}\n`).join(''))
  }

  /** Resolves with the response to the call. */
  answer(id: number): Promise<LineAnswer> {
    return this.find((line) => line.id === id)
  }

  async find(isWanted: (line: LineAnswer) => boolean): Promise<LineAnswer> {
    for (;;) {
      const found = this.lines.find(isWanted)
      if (found !== undefined) return found
      if (this.socket.destroyed) throw new Error(`closed without it, after ${JSON.stringify(this.lines.at(-1))}`)
      await new Promise<void>((resolve) => this.#next.push(resolve))
    }
  }

  #onText(text: string): void {
    const lines = (this.#rest + text).split('\n')
    this.#rest = lines.pop() ?? ''
    this.lines.push(...lines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line)))
    this.#wake()
  }

  #wake(): void {
    for (const next of this.#next.splice(0)) next()
  }
}

export function acquire(id: number, lock: string, body: object = {}): object {
  return { id, method: 'POST', path: `/v1/locks/${encodeURIComponent(lock)}/acquire`, body }
}

export function release(id: number, lock: string, token: number | undefined): object {
  return { id, method: 'POST', path: `/v1/locks/${encodeURIComponent(lock)}/release`, body: { token } }
}
