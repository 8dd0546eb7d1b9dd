// Reads a notice stream on a connection of its own, as a client's monitor does.
import { once } from 'node:events'
import { get as httpGet } from 'node:http'
import { get as httpsGet } from 'node:https'
import type { IncomingMessage } from 'node:http'
import type { RequestOptions } from 'node:https'
import type { Test } from 'tap'
import { eventually } from './calling.ts'

export interface ReceivedNotice {
  readonly type: string
  readonly [field: string]: unknown
}

export class NoticeStream {
  readonly response: IncomingMessage
  /** Resolves when the response has ended or broken off. */
  readonly closed: Promise<void>
  #text = ''

  private constructor(response: IncomingMessage) {
    this.response = response
    this.closed = new Promise((resolve) => response.once('close', resolve))
    response.on('error', () => {})
    response.setEncoding('utf8').on('data', (chunk: string) => (this.#text += chunk))
  }

  /** Resolves with the head of the response, whatever its status. */
  static async open(t: Test, endpoint: string, options: RequestOptions = {}): Promise<NoticeStream> {
    const get = endpoint.startsWith('https:') ? httpsGet : httpGet
    const request = get(`${endpoint}/v1/notices`, { agent: false, ...options })
    t.teardown(() => request.destroy())
    const [response] = await once(request, 'response')
    request.on('error', () => {})
    return new NoticeStream(response)
  }

  /** The notices so far, without heartbeats. An event whose name differs from its type is left out. */
  get notices(): ReceivedNotice[] {
    const events = [...this.#text.matchAll(/^event: (\w+)\ndata: (\{"type":"\1".*)\n\n/gm)]
    return events.map(([, , data = '']): ReceivedNotice => JSON.parse(data)).filter(({ type }) => type !== 'heartbeat')
  }

  /** Waits for the first notice of a type. */
  first(type: string): Promise<ReceivedNotice> {
    return eventually(() => this.notices.find((notice) => notice.type === type))
  }

  async hintFor(token: number): Promise<void> {
    await eventually(() => this.notices.some(({ tokens }) => Array.isArray(tokens) && tokens.includes(token)))
  }

  async heartbeat(): Promise<void> {
    await eventually(() => this.#text.includes('event: heartbeat\ndata: {"type":"heartbeat"}\n\n'))
  }

  /** The body of a rejection. */
  async problem(): Promise<unknown> {
    await this.closed
    return JSON.parse(this.#text)
  }
}
