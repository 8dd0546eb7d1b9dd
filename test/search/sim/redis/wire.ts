// One TCP connection from a simulated Redis client to a node. As in a real kernel, the commands of a client that has
// closed the connection still arrive, and a paused node receives connections and input when it resumes.
import { Duplex } from 'node:stream'
import type { Time } from '../../../../src/testing/time.ts'
import { endOfReply, frame } from '../../../modules/redis/resp.ts'
import type { Word } from '../../../modules/redis/resp.ts'

export interface Endpoint {
  /** The clock of the node's process, which holds back its callbacks during a pause. */
  readonly party: Time
  readonly wires: Set<Wire>
  /** Null while the node is down. */
  readonly accept: ((socket: Duplex) => void) | null
  readonly isReachable: boolean
}

/** Called when a command reaches the node. Returns a function to call when the node writes its reply. */
export type CommandObserver = (command: string) => (reply: string) => void

export class Wire {
  readonly #time: Time
  readonly #node: Endpoint
  readonly #socket = new Duplex({
    read: () => {},
    write: (chunk: Buffer, _, done) => this.#write(chunk.toString('latin1'), done),
    final: (done) => this.#send(() => this.#closed(), done),
    destroy: (_, done) => this.#send(() => this.#closed(), done),
  })
  /** The packets of both directions that are on their way. */
  #packets: (() => void)[] = []
  #heldUntil = 0
  #output = ''
  readonly #observer: CommandObserver | undefined
  readonly #observed: ReturnType<CommandObserver>[] = []
  #waiting: ((reply: string) => void)[] = []
  isOpen = true

  constructor(time: Time, node: Endpoint, observer?: CommandObserver) {
    this.#observer = observer
    this.#time = time
    this.#node = node
    const { accept } = node
    // Without a handshake the client sends nothing, so an unreachable node is like one that is down.
    if (accept === null || !node.isReachable) this.isOpen = false
    else node.party.soon(() => void (this.#socket.destroyed || accept(this.#socket)))
    if (this.isOpen) node.wires.add(this)
  }

  /** Resolves to the reply with spaces for its line breaks, or to `closed` or `timeout`. */
  call(words: readonly Word[], timeoutMs = 60_000): Promise<string> {
    if (!this.isOpen) return Promise.resolve('closed')
    this.#sendToNode(() => {
      if (this.#observer !== undefined) this.#observed.push(this.#observer(String(words[0])))
      this.#socket.push(frame(...words), 'latin1')
    })
    return new Promise((resolve) => {
      const finish = (reply: string): void => {
        timer.cancel()
        this.#time.noteActivity()
        resolve(reply)
      }
      const timer = this.#time.setTimer(timeoutMs, () => finish('timeout'))
      this.#waiting.push(finish)
    })
  }

  /** With `lost`, the node never learns that the client has closed the connection. */
  close(fin: 'sent' | 'lost'): void {
    if (this.isOpen && fin === 'sent') this.#sendToNode(() => this.#socket.push(null))
    this.#closed()
  }

  /** The node's process has ended. */
  reset(): void {
    this.#socket.removeAllListeners().destroy()
  }

  retransmitIn(delayMs: number): void {
    if (this.#packets.length === 0) return
    this.#heldUntil = this.#time.now() + delayMs
    this.#time.setTimer(delayMs, this.#deliver)
  }

  #sendToNode(packet: () => void): void {
    this.#send(() => this.#node.party.soon(() => void (this.#socket.destroyed || packet())))
  }

  #send(packet: () => void, sent?: () => void): void {
    this.#packets.push(packet)
    this.#time.setTimer(1, this.#deliver)
    sent?.()
  }

  readonly #deliver = (): void => {
    if (!this.#node.isReachable || this.#time.now() < this.#heldUntil) return
    for (const packet of this.#packets.splice(0)) packet()
    if (this.#socket.destroyed && !this.isOpen) this.#node.wires.delete(this)
  }

  #write(bytes: string, sent: () => void): void {
    const replies: string[] = []
    this.#output += bytes
    for (let end = endOfReply(this.#output, 0); end !== null; end = endOfReply(this.#output, 0)) {
      replies.push(this.#output.slice(0, end).replaceAll('\r\n', ' ').trimEnd())
      this.#output = this.#output.slice(end)
    }
    for (const reply of replies) this.#observed.shift()?.(reply)
    this.#send(() => {
      for (const reply of replies) this.#waiting.shift()?.(reply)
    }, sent)
  }

  #closed(): void {
    this.isOpen = false
    for (const finish of this.#waiting.splice(0)) finish('closed')
  }
}
