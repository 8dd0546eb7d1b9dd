// The route for backups of a running node: a stream that is no faster than its reader. A backup contains everything
// that was answered before the call, because it begins with a read round. With `consistency=stale` it contains what
// this node has, which is all there is if the majority is lost.
import { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import type { Backup } from '../../node/checkpoints/backup.ts'
import * as api from '../../api/index.ts'
import { problemsOfReads } from '../route-schema.ts'
import type { App, Backend, ServedReplica } from '../../service/backend.ts'
import type { ErrorCode } from '../../api/errors.ts'
import { cutOffIdleReader } from '../idle-reader.ts'
import { sendProblem, whyNotReady } from '../problem.ts'
import { Routes } from './routes.ts'

export function addBackupRoute(app: App, backend: Backend): void {
  const meter = backend.metrics.meter('backup')
  const refuse = (reply: FastifyReply, code: ErrorCode, detail: string): void => {
    meter.count(code)
    sendProblem(reply, { code, detail })
  }
  const send = (reply: FastifyReply, replica: ServedReplica): void => {
    if (reply.raw.destroyed) return
    const backup = replica.backups.begin(replica.core.raft.commitIndex)
    if (backup === 'busy')
      return refuse(reply, 'overloaded', 'this node is already sending a backup: ask another node, or try again later')
    if (backup === 'stateMissing') return refuse(reply, 'no_leader', 'this node has no state yet: ask another node')
    meter.count('ok')
    reply.logIndex = backup.to
    cutOffIdleReader(reply)
    const name = `holdfast-${backend.node.founding?.clusterId.slice(0, 8)}-${backup.to}.backup`
    reply.header('content-disposition', `attachment; filename="${name}"`)
    reply.type('application/octet-stream').send(streamOf(backup, backend))
  }
  new Routes('operation', app, backend).other('GET /v1/backup', {
    id: 'backup',
    needs: { right: 'administer', on: 'allLocks' },
    summary: 'Download a backup of everything committed, to found a new cluster from; one at a time per node',
    query: api.ReadQuery,
    answers: { 200: api.BackupFile },
    problems: problemsOfReads,
    hasHead: false,
    answer: (reply, { query }) => {
      const { replica } = backend.node
      const noLeader = (): void => {
        if (!reply.raw.destroyed) refuse(reply, 'no_leader', whyNotReady(backend))
      }
      if (replica?.hasState !== true) noLeader()
      else if (query.consistency === 'stale') send(reply, replica)
      else replica.read({ ready: () => send(reply, replica), noLeader })
    },
  })
}

/** A reader that leaves ends the backup. A backup that fails breaks the connection. */
function streamOf(backup: Backup, { log }: Backend): Readable {
  return new Readable({
    read() {
      backup.read((error, piece) => {
        if (error === null) this.push(piece)
        else if (!this.destroyed) this.destroy(error)
      })
    },
    destroy(error, done) {
      if (error !== null) log.warn({ reason: error.message }, 'a backup was aborted before its end')
      backup.close()
      done(error)
    },
  })
}
