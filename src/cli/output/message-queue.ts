// Writes messages in order, without making the caller wait for their reader. A reader that stalls costs bounded memory:
// further messages are dropped, and their number is reported in their place.

/** About ten thousand messages. */
const queuedCharactersMax = 1024 * 1024

export interface MessageQueueOptions {
  /** Must not reject. */
  readonly write: (text: string) => Promise<void>
  readonly describeDropped: (count: number) => string
}

export class MessageQueue {
  readonly #options: MessageQueueOptions
  #queued = ''
  #dropped = 0
  #writing: Promise<void> | null = null

  constructor(options: MessageQueueOptions) {
    this.#options = options
  }

  add(message: string): void {
    if (this.#queued.length < queuedCharactersMax) this.#queued += message
    else this.#dropped++
    this.#writing ??= this.#writeAll()
  }

  /** Resolves when all messages have been written. */
  async flushed(): Promise<void> {
    await this.#writing
  }

  /** Removes and returns the messages whose write has not started. */
  take(): string {
    const text = this.#queued + (this.#dropped === 0 ? '' : this.#options.describeDropped(this.#dropped))
    this.#queued = ''
    this.#dropped = 0
    return text
  }

  async #writeAll(): Promise<void> {
    do await this.#options.write(this.take())
    while (this.#queued !== '')
    this.#writing = null
  }
}
