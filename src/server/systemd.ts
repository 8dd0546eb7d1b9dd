// Tells systemd when a node is ready.
import { execFile } from 'node:child_process'
import { runWhen } from './run-when.ts'

/**
 * Notifies systemd when the node is ready, so that a rolling restart with `Type=notify` waits for each node. Does
 * nothing outside such a unit, and calls `failed` if the notification cannot be sent. Node.js has no Unix datagram
 * sockets, so this runs `systemd-notify`, which requires `NotifyAccess=all` (systemd.service(5)).
 */
export function notifySystemdWhenReady(isReady: () => boolean, failed: (error: Error) => void): void {
  if (process.env['NOTIFY_SOCKET'] === undefined) return
  runWhen(isReady, () => {
    execFile('systemd-notify', ['--ready'], (error) => {
      if (error !== null) failed(error)
    })
  })
}
