// The path for connections that carry many calls (many-calls/switch.ts). Whoever asks for it without switching the
// protocol, or behind a proxy that removes the offer, is told so.
import * as api from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { callsPath, callsProtocol } from '../mux/switch.ts'
import { sendProblem } from '../problem.ts'
import { Routes } from './routes.ts'

export function addCallsRoute(app: App, backend: Backend): void {
  new Routes('operation', app, backend).other(`GET ${callsPath}`, {
    id: 'openCalls',
    needs: 'nothing',
    summary: 'Switch to a connection that carries many calls',
    answers: { 101: api.Nothing },
    problems: ['protocol_not_switched'],
    answer: (reply) => {
      reply.header('upgrade', callsProtocol)
      const detail = `send "Connection: Upgrade" and "Upgrade: ${callsProtocol}", and no body; if you did, a proxy has removed the headers`
      sendProblem(reply, { code: 'protocol_not_switched', detail })
    },
  })
}
