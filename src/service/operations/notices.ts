// The operation that streams notices: when a holder should renew, and which node is the leader.
import * as api from '../../api/index.ts'
import { assert } from '../../base/assert.ts'
import type { ClientNotice, NoticeFeed } from '../../node/events/notices.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import { noLeader, urlOf } from '../core/node-status.ts'
import type { EncodedNotice, NoticeSink } from '../core/responder.ts'
import { operation } from './operation.ts'
import type { Call } from './operation.ts'

/**
 * The stream needs no read barrier, so it also opens without a quorum. It shows the leader, as every response does, and
 * the tokens and sessions of the caller's own identity, but no lock names.
 */
export const streamNotices = operation({
  name: 'streamNotices',
  requires: { permission: 'read', on: 'someLock' },
  summary: 'Stream notices about renewals and the leader',
  responses: { ok: api.EventStream },
  errors: ['no_leader', 'overloaded'],
  run: (call, done, responder) => {
    const { node } = call.backend
    if (node.replica === null || node.replica.notices.isStopped) return done({ problem: noLeader(node) })
    if (!responder.isOpen) return
    assert(responder.openNotices !== undefined, 'a transport that routes this operation can stream notices')
    const opened = responder.openNotices(call.auth.identity)
    if ('problem' in opened) return done(opened)
    responder.whenGone(subscribeAuthorized(call, node.replica.notices, opened))
  },
})

/** Sends notices for as long as the caller may read. Returns a function that unsubscribes. */
function subscribeAuthorized(
  { auth, backend: { node, reauthorizer } }: Call,
  feed: NoticeFeed,
  sink: NoticeSink,
): () => void {
  const unsubscribe = feed.subscribe({
    identity: auth.identity,
    send: (notices) => sink.send(notices.map((notice) => encode(node, notice))),
    stopped: () => sink.drop('stopping'),
  })
  reauthorizer?.watchNotices(auth, () => {
    unsubscribe()
    sink.drop('access')
  })
  return () => {
    reauthorizer?.forget(auth)
    unsubscribe()
  }
}

function encode(node: ServedNode, notice: ClientNotice): EncodedNotice {
  const { type } = notice
  switch (type) {
    case 'leader':
      return {
        type,
        json: JSON.stringify({ type, leader: notice.leader === null ? null : urlOf(node, notice.leader) }),
      }
    case 'renew':
      return { type, json: `{"type":"renew",${notice.json.slice(1)}` }
    case 'heartbeat':
      return { type, json: JSON.stringify({ type }) }
  }
}
