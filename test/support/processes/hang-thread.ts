// Makes a worker thread of this process hang, as a bug or a stuck system call would.
import { once } from 'node:events'
import { Session } from 'node:inspector/promises'

/** Starts an endless loop in the only running worker thread. */
export async function hangWorkerThread(): Promise<void> {
  const inspector = new Session()
  inspector.connect()
  const attached = once(inspector, 'NodeWorker.attachedToWorker')
  await inspector.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
  const [{ params }] = await attached
  const expression = 'setImmediate(() => { for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0) })'
  const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: { expression } })
  const evaluated = once(inspector, 'NodeWorker.receivedMessageFromWorker')
  await inspector.post('NodeWorker.sendMessageToWorker', { sessionId: params.sessionId, message })
  await evaluated
  inspector.disconnect()
}
