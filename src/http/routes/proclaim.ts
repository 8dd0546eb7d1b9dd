// The route by which a holder changes its metadata.
import { asLockName, asToken } from '../../base/ids.ts'
import { since } from '../../lockfsm/state/version.ts'
import { lockInPath } from '../access/needs.ts'
import * as api from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { metadataText } from '../metadata.ts'
import { checkVersion } from './locks.ts'
import { Routes } from './routes.ts'

export function addProclaimRoute(app: App, backend: Backend): void {
  new Routes('locks', app, backend).command('POST /v1/locks/:lock/proclaim', {
    id: 'proclaim',
    needs: { right: 'hold', on: lockInPath },
    metric: 'proclaim',
    summary: 'Replace the metadata of a holder, such as the address of a leader',
    params: api.LockParams,
    body: api.ProclaimBody,
    answers: { 200: api.Proclaimed },
    problems: ['token_stale', 'revision_stale', 'quota_exceeded'],
    command: ({ params, body }) => {
      checkVersion('proclaim', since.proclaim, backend)
      return {
        kind: 'proclaim',
        lock: asLockName(params.lock),
        token: asToken(body.token),
        metadata: metadataText(body.metadata),
        revision: body.revision ?? null,
      }
    },
  })
}
