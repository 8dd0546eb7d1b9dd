// A mailbox in shared memory, from the user's thread to the thread that renews. A message port wakes the other thread
// for every message, and on a busy machine that is most of what a short lock costs its client. Messages here are read
// when the other thread next looks, and it need not wake up before a lease is due. A message is available as soon as it
// is written, even if the writer's event loop is blocked. One thread writes, one reads.

const headerBytes = 16
const lengthBytes = 4

export interface Mailbox {
  readonly memory: SharedArrayBuffer
  /** False if there is no room; nothing is written then. */
  put(text: string): boolean
  /** The oldest text; undefined if there is none. */
  take(): string | undefined
  isEmpty(): boolean
  /** Called by the reader before it sleeps: from now on the writer has to wake it. False if something has come meanwhile. */
  fallAsleep(): boolean
  /** Whether the reader is asleep and the writer has to wake it. True only once per sleep. */
  isToBeWoken(): boolean
}

/** Creates a mailbox of this many bytes, or opens the other end of an existing one. */
export function openMailbox(memoryOrBytes: SharedArrayBuffer | number): Mailbox {
  const memory = typeof memoryOrBytes === 'number' ? new SharedArrayBuffer(headerBytes + memoryOrBytes) : memoryOrBytes
  const [puts, takes, asleep] = [0, 1, 2]
  /** The writer's and the reader's position, equal if the mailbox is empty, and the flag for sleep. */
  const header = new Int32Array(memory, 0, headerBytes / 4)
  const bytes = Buffer.from(memory, headerBytes)
  const size = bytes.length
  const usedBytes = (): number => (Atomics.load(header, puts) - Atomics.load(header, takes) + size) % size

  /** Returns where the next text begins. */
  const write = (at: number, text: string, length: number): number => {
    const end = at + lengthBytes + length
    if (end <= size) {
      bytes.write(text, bytes.writeUInt32LE(length, at))
    } else {
      const whole = Buffer.alloc(lengthBytes + length)
      whole.write(text, whole.writeUInt32LE(length))
      whole.copy(bytes, 0, whole.copy(bytes, at))
    }
    return end % size
  }
  const read = (at: number, length: number): Buffer => {
    const end = at + length
    if (end <= size) return bytes.subarray(at, end)
    return Buffer.concat([bytes.subarray(at), bytes.subarray(0, end - size)])
  }

  return {
    memory,
    put: (text) => {
      const length = Buffer.byteLength(text)
      // One byte always stays free, or a full mailbox would look empty.
      if (lengthBytes + length >= size - usedBytes()) return false
      const end = write(Atomics.load(header, puts), text, length)
      // The position is stored after the bytes, so a reader that sees it sees them too.
      Atomics.store(header, puts, end)
      return true
    },
    take: () => {
      if (usedBytes() === 0) return undefined
      const at = Atomics.load(header, takes)
      const length = read(at, lengthBytes).readUInt32LE()
      const text = read((at + lengthBytes) % size, length).toString()
      Atomics.store(header, takes, (at + lengthBytes + length) % size)
      return text
    },
    isEmpty: () => usedBytes() === 0,
    fallAsleep: () => {
      Atomics.store(header, asleep, 1)
      // A message written before the flag was set wakes nobody, so look again.
      return usedBytes() === 0 || Atomics.exchange(header, asleep, 0) === 0
    },
    isToBeWoken: () => Atomics.exchange(header, asleep, 0) === 1,
  }
}
