// Routes for whoever runs the node: whether the process works, whether clients should use it, and its metrics.
import * as api from '../api.ts'
import type { App, Backend } from '../backend.ts'
import { sendProblem, whyNotReady } from '../problem.ts'
import { Routes } from './routes.ts'

export function addHealthRoutes(app: App, backend: Backend): void {
  const routes = new Routes('operation', app, backend)
  routes.other('GET /healthz', {
    id: 'health',
    needs: 'nothing',
    summary: 'Check that the process is alive',
    answers: { 200: api.Healthy },
    answer: (reply) => reply.send({ status: 'ok' }),
  })
  routes.other('GET /readyz', {
    id: 'readiness',
    needs: 'nothing',
    summary: 'Check that the node can serve: it knows a leader and has applied nearly everything committed',
    answers: { 200: api.Ready },
    problems: ['no_leader'],
    answer: (reply) => {
      if (backend.node.replica?.readiness().ready === true) reply.send({ ready: true })
      else sendProblem(reply, { code: 'no_leader', detail: whyNotReady(backend) })
    },
  })
  routes.other('GET /metrics', {
    id: 'metrics',
    needs: { right: 'read', on: 'someLock' },
    summary: 'Metrics in the text format of Prometheus',
    answers: { 200: api.MetricsText },
    answer: async (reply) => {
      const text = await backend.metrics.text()
      return reply.type(backend.metrics.contentType).send(text)
    },
  })
}
