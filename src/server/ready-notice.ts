// Tells systemd when the node is ready, so that with `Type=notify` a restart of one host after the other waits for
// each. Node.js has no datagram sockets of the local kind, so systemd's own program sends the message. The unit
// therefore needs `NotifyAccess=all` (systemd.service(5)).
import { execFile } from 'node:child_process'

const lookAgainMs = 100

/** Does nothing unless systemd waits for a message. `failed` is called with the reason if it cannot be sent. */
export function tellWhenReady(isReady: () => boolean, failed: (error: Error) => void): void {
  if (process.env['NOTIFY_SOCKET'] === undefined) return
  const timer = setInterval(() => {
    if (!isReady()) return
    clearInterval(timer)
    execFile('systemd-notify', ['--ready'], (error) => {
      if (error !== null) failed(error)
    })
  }, lookAgainMs)
  timer.unref()
}
